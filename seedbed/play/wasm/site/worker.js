// Runs the simulator outside the thread of the page. `cargo xtask site` generates `seedbed.js`.

import init, { answer } from "./seedbed.js";

const loaded = init({ module_or_path: new URL("seedbed_bg.wasm", import.meta.url) });

let panic;
self.reportPanic = (message) => {
  panic = `the run ${message}\nWebAssembly cannot continue after a panic, but \`seedbed play\` can`;
};

self.onmessage = async ({ data }) => {
  try {
    await loaded;
  } catch (error) {
    return postMessage({ error: `cannot load the simulator: ${error.message}` });
  }
  postMessage({ hasStarted: true });
  try {
    postMessage({ answer: answer(data) });
  } catch (error) {
    postMessage({ error: panic ?? `the run exceeded its memory or a limit (${error.message})` });
  }
};
