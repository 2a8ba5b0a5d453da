#!/usr/bin/env node
// Challenges 3a to 3c: sends each value to the neighbours until they acknowledge it.

const node = require("./node");

const values = new Set();
// For each neighbour, the values that it has not acknowledged.
const unacknowledged = new Map();

function learn(value, sender) {
  if (values.has(value)) return;
  values.add(value);
  for (const [neighbour, pending] of unacknowledged) {
    if (neighbour !== sender) pending.add(value);
  }
}

node.handlers.topology = (request) => {
  for (const neighbour of request.topology[node.id]) unacknowledged.set(neighbour, new Set());
};

node.handlers.broadcast = (request) => learn(request.message);

node.handlers.read = () => ({ messages: [...values] });

node.handlers.gossip = (message, sender) => {
  for (const value of message.values) learn(value, sender);
  node.send(sender, { type: "acknowledge", values: message.values });
};

node.handlers.acknowledge = (message, sender) => {
  for (const value of message.values) unacknowledged.get(sender).delete(value);
};

setInterval(() => {
  for (const [neighbour, pending] of unacknowledged) {
    if (pending.size > 0) node.send(neighbour, { type: "gossip", values: [...pending] });
  }
}, 200);

node.run();
