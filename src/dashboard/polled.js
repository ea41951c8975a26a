import { useEffect, useState } from "preact/hooks";
import { Refusal, read } from "./server.js";

/** @typedef {import("./model/mesh.js").Pages} Pages */

/**
 * The newest answer of a page, and why there is no newer one.
 * @template T
 * @typedef {{ readonly answer: T | undefined, readonly problem: Refusal | undefined }} Polled
 */

/**
 * Asks for a page again and again, while the tab is visible.
 * @template {keyof Pages} Page
 * @param {Page} page
 * @param {number} everyMs
 * @param {string} [query]
 * @returns {Polled<Pages[Page]>}
 */
export function usePolled(page, everyMs, query = "") {
  /** @typedef {Pages[Page]} T */
  const path = query === "" ? page : `${page.replace("?", "")}?${query}`;
  const [latest, setLatest] = useState(
    /** @type {Polled<T> & { path: string }} */ ({ path, answer: undefined, problem: undefined }),
  );
  useEffect(() => {
    const gone = new AbortController();
    void poll(path, everyMs, gone.signal, (answer, problem) => {
      setLatest((former) => {
        const known = former.path === path ? former.answer : undefined;
        return { path, answer: /** @type {T | undefined} */ (answer) ?? known, problem };
      });
    });
    return () => gone.abort();
  }, [path, everyMs]);
  return latest.path === path ? latest : { answer: undefined, problem: undefined };
}

/**
 * Tells every answer, until the signal.
 * @param {string} path
 * @param {number} everyMs
 * @param {AbortSignal} signal
 * @param {(answer: unknown, problem: Refusal | undefined) => void} tell
 */
export async function poll(path, everyMs, signal, tell) {
  while (!signal.aborted) {
    try {
      const answer = await read(path, signal);
      if (!signal.aborted) tell(answer, undefined);
    } catch (error) {
      if (signal.aborted) return;
      tell(undefined, error instanceof Refusal ? error : new Refusal(0, String(error)));
    }
    await pause(everyMs, signal);
  }
}

/** Ends early when the tab is shown again, and lasts while it is hidden. @param {number} ms @param {AbortSignal} signal */
function pause(ms, signal) {
  return /** @type {Promise<void>} */ (
    new Promise((resolve) => {
      const timer = setTimeout(() => {
        if (!document.hidden) finish();
      }, ms);
      const shown = () => {
        if (!document.hidden) finish();
      };
      const finish = () => {
        clearTimeout(timer);
        document.removeEventListener("visibilitychange", shown);
        signal.removeEventListener("abort", finish);
        resolve();
      };
      document.addEventListener("visibilitychange", shown);
      signal.addEventListener("abort", finish);
    })
  );
}
