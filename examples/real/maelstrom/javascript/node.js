// A small library for nodes that speak Maelstrom's protocol: one JSON message on each line.

const readline = require("node:readline");

const node = {
  id: null,
  // For each type of message, a function of the body and the sender. It returns the reply's fields.
  handlers: {
    init(request) {
      node.id = request.node_id;
    },
  },

  send(dest, body) {
    console.log(JSON.stringify({ src: node.id, dest, body }));
  },

  // Handles messages until standard input ends. Only a message with a `msg_id` gets a reply.
  run() {
    readline.createInterface({ input: process.stdin }).on("line", (line) => {
      const { src, body } = JSON.parse(line);
      const fields = node.handlers[body.type](body, src);
      if (body.msg_id !== undefined) {
        node.send(src, { type: `${body.type}_ok`, in_reply_to: body.msg_id, ...fields });
      }
    });
  },
};

module.exports = node;
