// Unpacks the data of pack.rs. Times are virtual nanoseconds. All four scripts form one module.

const escapeHtml = (text) => text.replace(/[&<>"]/g, (sign) => `&#${sign.charCodeAt(0)};`);
const seconds = (time, digits = 6) => `${(time / 1e9).toFixed(digits)}s`;
const clamp = (value, low, high) => Math.max(low, Math.min(high, value));

async function unpack(base64) {
  const binary = atob(base64);
  const bytes = new Uint8Array(binary.length).map((_, index) => binary.charCodeAt(index));
  const stream = new Response(bytes).body.pipeThrough(new DecompressionStream("deflate"));
  const [run, ...columns] = await new Response(stream).json();
  for (const [table, name, differences, texts] of columns) {
    const rows = (run[table] ??= differences.map((_, index) => ({ index })));
    let value = 0;
    for (let index = 0; index < rows.length; index++) {
      value += differences[index];
      rows[index][name] = texts ? texts[value] : value;
    }
  }
  for (const message of run.messages) {
    message.start = run.events[message.sent].time;
    (run.events[message.producer].produced ??= []).push(message);
    if (message.handled < 0) continue;
    message.end = run.events[message.handled].time;
    run.events[message.handled].received = message;
  }
  for (const change of run.changes) {
    const event = run.events[change.event];
    (event.changes ??= []).push(change);
    (run.lanes[event.lane].changes ??= []).push(change);
  }
  for (const line of run.log) (run.events[line.event].log ??= []).push(line);
  return run;
}

// The fields of a lane after the event with this index.
function stateAfter(lane, index) {
  const state = new Map();
  for (const change of lane.changes ?? []) {
    if (change.event > index) break;
    if (change.isRemoved) state.delete(change.path);
    else state.set(change.path, change.value);
  }
  return state;
}

function searchText(event) {
  return (event.searchText ??= [
    event.sentence, event.notes, event.received?.text,
    ...(event.produced ?? []).map((message) => `${message.kind} ${message.text} ${message.fate}`),
    ...(event.log ?? []).map((line) => `${line.level} ${line.text}`),
    ...(event.changes ?? []).map((change) => `${change.path} ${change.value}`),
  ].join(" ").toLowerCase());
}

// Outside the knots, the map continues with its mean slope.
function interpolate(from, to, value) {
  let low = 0;
  let high = from.length - 1;
  if (value > from[low] && value < from[high]) {
    high = from.findIndex((knot) => knot >= value);
    low = high - 1;
  }
  return to[low] + ((value - from[low]) / (from[high] - from[low])) * (to[high] - to[low]);
}

