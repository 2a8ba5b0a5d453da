// Checks that WebAssembly makes the recorded runs. Usage: node digests.mjs SITE DIGESTS [PART]

import { readFileSync, readdirSync, statSync } from "node:fs";

const [site, file, part = ""] = process.argv.slice(2);
// In a file without a package, Node would not read the bindings as a module.
const bindings = readFileSync(`${site}/seedbed.js`, "base64");
const { initSync, add_library_file, library_digest } =
  await import(`data:text/javascript;base64,${bindings}`);
globalThis.reportPanic = console.error;
initSync({ module: readFileSync(`${site}/seedbed_bg.wasm`) });

// The site has only the scenarios. Some of them need input files too.
const library = new URL("../../../scenarios/library/", import.meta.url);
for (const path of readdirSync(library, { recursive: true })) {
  const url = new URL(path, library);
  if (statSync(url).isFile()) add_library_file(path, readFileSync(url));
}

const lines = readFileSync(file, "utf8").trim().split("\n").filter((line) => !line.startsWith("#"));
const runs = lines.map((line) => line.split(" ")).filter(([name]) => name.includes(part));
let equal = 0;
for (const [name, protocol, recorded] of runs) {
  let digest;
  try {
    digest = library_digest(name, protocol);
  } catch (error) {
    digest = error.message;
  }
  if (digest === recorded) equal++;
  else console.error(`${name} ${protocol}: recorded ${recorded}, in WebAssembly ${digest}`);
}
console.log(`${equal} of ${runs.length} digests are as recorded`);
process.exitCode = equal > 0 && equal === runs.length ? 0 : 1;
