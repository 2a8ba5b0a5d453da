// Runs the simulator outside the thread of the page. `cargo xtask site` generates `seedbed.js`.

import init, { add_library_file, answer } from "./seedbed.js";

async function load() {
  const [library] = await Promise.all([
    fetch("library.json").then((response) => response.json()),
    init({ module_or_path: "seedbed_bg.wasm" }),
  ]);
  for (const [path, text] of Object.entries(library)) {
    add_library_file(path, new TextEncoder().encode(text));
  }
}

const loaded = load();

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
