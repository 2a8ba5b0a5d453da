// Checks that WebAssembly makes the recorded runs. Usage: node digests.mjs SITE DIGESTS [PART]

import { readFileSync, readdirSync, statSync } from "node:fs";

const [site, file, part = ""] = process.argv.slice(2);
const library = new URL("../../../scenarios/library/", import.meta.url);
const module = new WebAssembly.Module(readFileSync(`${site}/seedbed_bg.wasm`));
// In a file without a package, Node would not read the bindings as a module.
const bindings = `data:text/javascript;base64,${readFileSync(`${site}/seedbed.js`, "base64")}`;

let panic;
globalThis.reportPanic = (message) => (panic = message);

/** Starts the simulator. Node evaluates the bindings again for each new `id`. */
async function newInstance(id) {
  const instance = await import(`${bindings}#${id}`);
  instance.initSync({ module });
  // The site has only the scenarios. Some of them need input files too.
  for (const path of readdirSync(library, { recursive: true })) {
    const url = new URL(path, library);
    if (statSync(url).isFile()) instance.add_library_file(path, readFileSync(url));
  }
  return instance;
}

/** The top-level fields of a scenario, with those that it inherits. */
function readScenario(url) {
  const own = JSON.parse(readFileSync(url, "utf8"));
  return own.extends ? { ...readScenario(new URL(own.extends, url)), ...own } : own;
}

const lines = readFileSync(file, "utf8").trim().split("\n").filter((line) => !line.startsWith("#"));
const runs = lines.map((line) => line.split(" ")).filter(([name]) => name.includes(part));
const counts = { equal: 0, different: 0, searches: 0, panics: 0 };
let simulator = await newInstance("first");
for (const [name, protocol, recorded] of runs) {
  const scenario = readScenario(new URL(`${name}.json`, library));
  // The playground offers no scenario with a search.
  if (scenario.search) {
    counts.searches++;
    continue;
  }
  let digest;
  panic = undefined;
  try {
    digest = simulator.library_digest(name, protocol);
  } catch (error) {
    // WebAssembly cannot unwind, so a panic ends the instance before the run has a digest.
    digest = panic ?? error.message;
    simulator = await newInstance(`${name}-${protocol}`);
  }
  if (digest === recorded) {
    counts.equal++;
  } else if (panic && scenario.expect?.violation?.property === "node-panicked") {
    counts.panics++;
  } else {
    counts.different++;
    console.error(`${name} ${protocol}: recorded ${recorded}, in WebAssembly ${digest}`);
  }
}
console.log(`${counts.equal} digests are as recorded, and ${counts.different} differ`);
console.log(`without a digest: ${counts.searches} searches, and ${counts.panics} expected panics`);
process.exitCode = counts.equal > 0 && counts.different === 0 ? 0 : 1;
