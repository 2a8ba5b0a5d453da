#!/usr/bin/env node
// See README.md in this folder.

const crypto = require("node:crypto");
const readline = require("node:readline");
const { Worker, isMainThread, parentPort, threadId, workerData } = require("node:worker_threads");

function reply(request, fields) {
  const body = { type: `${request.body.type}_ok`, in_reply_to: request.body.msg_id, ...fields };
  console.log(JSON.stringify({ src: request.dest, dest: request.src, body }));
}

function work(count) {
  parentPort.on("message", (request) => {
    setTimeout(() => {
      const number = Atomics.add(count, 0, 1);
      const id = [request.dest, number, threadId, Date.now(), crypto.randomUUID()].join("-");
      parentPort.postMessage({ request, id });
    }, Math.random() * 20);
  });
}

function tick(count) {
  console.error("tick", count[0], performance.now());
  setTimeout(tick, Math.random() * 200, count);
}

function main() {
  const count = new Int32Array(new SharedArrayBuffer(4));
  const workers = [0, 1].map(() => new Worker(__filename, { workerData: count }));
  for (const worker of workers) worker.on("message", ({ request, id }) => reply(request, { id }));
  tick(count);
  readline.createInterface({ input: process.stdin }).on("line", (line) => {
    const request = JSON.parse(line);
    if (request.body.type === "init") reply(request, {});
    else workers[crypto.randomInt(workers.length)].postMessage(request);
  });
}

if (isMainThread) main();
else work(workerData);
