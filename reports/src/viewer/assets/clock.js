// The moment that the viewer shows, and its movement.

import { clamp, isInFlight, momentAt, momentOf, violationMoment } from "./data.js";
import { useLayoutEffect, useMemo, useRef, useState } from "./preact.js";

// At the automatic speed, a usual message travels for this many real milliseconds.
const FLIGHT_MS = 900;
// At the automatic speed, a stretch without messages lasts at most this long.
const QUIET_MS = 3000;
// A hidden tab gets no frames. It must not jump ahead when it returns.
const FRAME_MS_MAX = 100;

// Virtual nanoseconds for each real millisecond.
function automaticRate(run, moment) {
  const usual = run.latency / FLIGHT_MS;
  let [quietFrom, quietUntil] = [0, run.end];
  for (const message of run.messages) {
    if (message.sent > moment.event) {
      quietUntil = message.start;
      break;
    }
    const isRecent = moment.time - message.start < 4 * run.latency;
    if (isRecent && isInFlight(message, moment)) return { rate: usual, until: run.end };
    quietFrom = message.start;
  }
  return { rate: Math.max(usual, (quietUntil - quietFrom) / QUIET_MS), until: quietUntil };
}

function advance({ run, moment, speed, horizon, idleFrom, seek, moveTo }, elapsedMs) {
  const fixed = { rate: speed * 1e6, until: run.end };
  const { rate, until } = speed ? fixed : automaticRate(run, moment);
  const limit = moment.time <= horizon ? Math.min(until, horizon, idleFrom) : until;
  const time = Math.min(Math.ceil(moment.time + rate * elapsedMs), limit);
  const violation = violationMoment(run);
  if (violation && moment.time < violation.time && time >= violation.time) seek(violation);
  else if (time >= run.end && time !== horizon) seek({ time });
  else moveTo({ time });
}

// `start` is the first moment. Playback waits at the `horizon` for a longer run.
// Between `idleFrom` and the horizon, nothing happens without a click, so time waits there too.
export function useClock(run, options) {
  const { start, startsPlaying = false, horizon, idleFrom = Infinity, isWaiting } = options;
  const [position, setPosition] = useState({ ...start, run });
  const [isPlaying, setPlaying] = useState(startsPlaying);
  // An open menu holds the time without ending the playback.
  const [isHeld, setHeld] = useState(false);
  // Virtual seconds for each real second. 0 selects the automatic speed.
  const [speed, setSpeed] = useState(0);
  const moment = useMemo(() => {
    // The index of an event has no meaning in another run.
    const isExact = position.run === run && position.event !== undefined;
    return isExact ? position : momentAt(run, clamp(position.time, 0, run.end));
  }, [run, position]);

  const latest = useRef();
  const moveTo = (target) => setPosition({ ...target, run: latest.current.run });
  function seek(target) {
    setPlaying(false);
    moveTo(target);
  }
  function toggle() {
    if (!isPlaying && moment.time >= run.end) moveTo({ time: 0 });
    setPlaying(!isPlaying);
  }
  const select = (event) => event && seek(momentOf(event));
  function stepTo(event) {
    const passesIdle = moment.time <= horizon && (event?.time ?? Infinity) > idleFrom;
    if (passesIdle) seek({ time: Math.max(moment.time, idleFrom) });
    else select(event);
  }
  const isIdle = idleFrom <= moment.time && moment.time <= horizon;
  latest.current = { run, moment, speed, horizon, idleFrom, seek, moveTo };

  useLayoutEffect(() => {
    if (!isPlaying || isHeld || isWaiting || isIdle) return undefined;
    let before = performance.now();
    let frame = requestAnimationFrame(function tick(now) {
      frame = requestAnimationFrame(tick);
      advance(latest.current, clamp(now - before, 0, FRAME_MS_MAX));
      before = now;
    });
    return () => cancelAnimationFrame(frame);
  }, [isPlaying, isHeld, isWaiting, isIdle]);
  return {
    moment, isPlaying, isIdle, speed, moveTo, seek, select, stepTo, toggle, setHeld, setSpeed,
  };
}
