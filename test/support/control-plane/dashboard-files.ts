/** Fetches the dashboard page, the files that it references, and their imports. @returns the HTTP status by path */
export async function fetchDashboardFiles(
  origin: string,
): Promise<Readonly<Record<string, number>>> {
  const page = await fetch(`${origin}/`);
  const html = await page.text();
  const named = html.matchAll(/(?:src|href)="\.(\/[^"]+)"|": "\.(\/[^"]+)"/g);
  const statuses: Record<string, number> = { "/": page.status };
  const paths = new Set(Array.from(named, ([, linked = "", imported = ""]) => linked || imported));
  for (const path of paths) {
    const response = await fetch(`${origin}${path}`);
    statuses[path] = response.status;
    for (const [, relative = ""] of (await response.text()).matchAll(/from "(\.[^"]+)"/g)) {
      paths.add(new URL(relative, response.url).pathname);
    }
  }
  return statuses;
}
