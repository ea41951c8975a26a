import { createContext } from "preact";
import { useContext, useEffect, useState } from "preact/hooks";
import type { AdminPageBodies } from "./model/mesh.ts";
import { fetchAdminPage, RequestError } from "./server.ts";

/** The latest response of an admin page, and the error if the latest request failed or is late. */
type Polled<T> = { readonly answer: T | undefined; readonly problem: RequestError | undefined };

/** A response that is still on the screen, although it could not be refreshed. */
export type StaleData = { readonly problem: RequestError; readonly atMs: number };

/** Receives every stale response, so that no view has to mark its own. The returned function withdraws the report. */
export const StaleReports = createContext<(stale: StaleData) => () => void>(() => () => undefined);

/** The statuses that say that the former response is no longer true, or no longer for this caller. */
const WITHDRAWN = [401, 403, 404];

/** A server counts as not responding after this time, although the request continues. */
const LATE_MS = 5_000;

/** How long data that is already old, such as that of a hidden tab, is shown as current while it is refreshed. */
const OLD_DATA_LATE_MS = 1_000;

const REFRESH = "weir-refresh";

/** Ends the pause of every poll, so that the page shows the effect of a change at once. */
export function refreshPages(): void {
  document.dispatchEvent(new Event(REFRESH));
}

/** Polls an admin page every `everyMs` while the browser tab is visible. */
export function usePolled<Page extends keyof AdminPageBodies>(
  page: Page,
  everyMs: number,
  query = "",
): Polled<AdminPageBodies[Page]> {
  type Body = AdminPageBodies[Page];
  const path = query === "" ? page : `${page.replace("?", "")}?${query}`;
  const nothing = { path, answer: undefined, problem: undefined, atMs: 0 };
  const [latest, setLatest] = useState<Polled<Body> & { path: string; atMs: number }>(nothing);
  useEffect(() => {
    const gone = new AbortController();
    void pollPage(path, everyMs, gone.signal, (answer, problem) => {
      setLatest((former) => {
        if (problem === undefined)
          return { path, answer: answer as Body, problem, atMs: Date.now() };
        const isKept = former.path === path && !WITHDRAWN.includes(problem.status);
        return { ...(isKept ? former : nothing), problem };
      });
    });
    return () => gone.abort();
  }, [path, everyMs]);
  const { answer, problem, atMs } = latest.path === path ? latest : nothing;
  const report = useContext(StaleReports);
  useEffect(() => {
    if (problem !== undefined && answer !== undefined) return report({ problem, atMs });
    return undefined;
  }, [problem, atMs]);
  return { answer, problem };
}

export async function pollPage(
  path: string,
  everyMs: number,
  signal: AbortSignal,
  tell: (answer: unknown, problem: RequestError | undefined) => void,
): Promise<void> {
  let lateMs = LATE_MS;
  while (!signal.aborted) {
    const late = setTimeout(() => signal.aborted || tell(undefined, new RequestError(0)), lateMs);
    try {
      const answer = await fetchAdminPage(path, signal);
      if (!signal.aborted) tell(answer, undefined);
    } catch (error) {
      if (signal.aborted) return;
      tell(undefined, error instanceof RequestError ? error : new RequestError(0, String(error)));
    } finally {
      clearTimeout(late);
    }
    const pausedAtMs = Date.now();
    await pause(everyMs, signal);
    lateMs = Date.now() - pausedAtMs > everyMs + LATE_MS ? OLD_DATA_LATE_MS : LATE_MS;
  }
}

/** Waits for `ms`, or longer while the tab is hidden. Resolves as soon as the tab becomes visible. */
function pause(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const shown = () => {
      if (!document.hidden) finish();
    };
    const timer = setTimeout(shown, ms);
    const finish = () => {
      clearTimeout(timer);
      document.removeEventListener("visibilitychange", shown);
      document.removeEventListener(REFRESH, shown);
      signal.removeEventListener("abort", finish);
      resolve();
    };
    document.addEventListener("visibilitychange", shown);
    document.addEventListener(REFRESH, shown);
    signal.addEventListener("abort", finish);
  });
}
