/** Loads the dashboard and all that its page names. @returns the status of each */
export async function loadedFiles(origin: string): Promise<Readonly<Record<string, number>>> {
  const page = await fetch(`${origin}/`);
  const html = await page.text();
  const named = html.matchAll(/(?:src|href)="\.(\/[^"]+)"|": "\.(\/[^"]+)"/g);
  const statuses: Record<string, number> = { "/": page.status };
  for (const [, linked = "", imported = ""] of named) {
    const path = linked || imported;
    statuses[path] = (await fetch(`${origin}${path}`)).status;
  }
  return statuses;
}
