// Sends the page's requests to WebAssembly in a worker. On the site, it replaces `page/engine.js`.

const TIMEOUT_SECONDS = 60;

let worker;
let queue = Promise.resolve();

function exchange(request) {
  worker ??= new Worker(new URL("worker.js", import.meta.url), { type: "module" });
  return new Promise((resolve) => {
    let timer;
    // The memory of the instance may be inconsistent, so the next request gets a new worker.
    const fail = (error) => {
      clearTimeout(timer);
      worker.terminate();
      worker = undefined;
      resolve({ error });
    };
    worker.onerror = () => fail("cannot load the simulator: reload the page");
    worker.onmessage = ({ data }) => {
      if (data.hasStarted) {
        // A slow download does not count.
        const error = `the run took more than ${TIMEOUT_SECONDS} s: make the scenario smaller`;
        timer = setTimeout(fail, TIMEOUT_SECONDS * 1000, error);
      } else if (data.error) {
        fail(data.error);
      } else {
        clearTimeout(timer);
        resolve(JSON.parse(data.answer));
      }
    };
    worker.postMessage(JSON.stringify(request));
  });
}

/** Returns the answer to a request, or `{ error }`. */
export function ask(request) {
  queue = queue.then(() => exchange(request)).catch((error) => ({ error: error.message }));
  return queue;
}
