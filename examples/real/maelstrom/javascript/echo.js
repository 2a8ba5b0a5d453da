#!/usr/bin/env node
// Challenge 1: returns each text to its sender.

const node = require("./node");

node.handlers.echo = (request) => ({ echo: request.echo });
node.run();
