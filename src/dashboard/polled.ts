import { useEffect, useState } from "preact/hooks";
import type { AdminPageBodies } from "./model/mesh.ts";
import { fetchAdminPage, RequestError } from "./server.ts";

/** The latest response of an admin page, and the error if the latest request failed. */
type Polled<T> = { readonly answer: T | undefined; readonly problem: RequestError | undefined };

/** Polls an admin page every `everyMs` while the browser tab is visible. */
export function usePolled<Page extends keyof AdminPageBodies>(
  page: Page,
  everyMs: number,
  query = "",
): Polled<AdminPageBodies[Page]> {
  const path = query === "" ? page : `${page.replace("?", "")}?${query}`;
  const [latest, setLatest] = useState<Polled<AdminPageBodies[Page]> & { path: string }>({
    path,
    answer: undefined,
    problem: undefined,
  });
  useEffect(() => {
    const gone = new AbortController();
    void pollPage(path, everyMs, gone.signal, (answer, problem) => {
      setLatest((former) => {
        const known = former.path === path ? former.answer : undefined;
        return { path, answer: (answer as AdminPageBodies[Page] | undefined) ?? known, problem };
      });
    });
    return () => gone.abort();
  }, [path, everyMs]);
  return latest.path === path ? latest : { answer: undefined, problem: undefined };
}

export async function pollPage(
  path: string,
  everyMs: number,
  signal: AbortSignal,
  tell: (answer: unknown, problem: RequestError | undefined) => void,
): Promise<void> {
  while (!signal.aborted) {
    try {
      const answer = await fetchAdminPage(path, signal);
      if (!signal.aborted) tell(answer, undefined);
    } catch (error) {
      if (signal.aborted) return;
      tell(undefined, error instanceof RequestError ? error : new RequestError(0, String(error)));
    }
    await pause(everyMs, signal);
  }
}

/** Waits for `ms`, or longer while the tab is hidden. Resolves as soon as the tab becomes visible. */
function pause(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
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
  });
}
