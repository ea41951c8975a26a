import { writeFile } from "node:fs/promises";
import { AxeBuilder } from "@axe-core/playwright";
import { type BrowserContext, chromium, type Page } from "playwright-core";
import { waitUntil } from "../../support/harness/wait-until.ts";
import type { Stage } from "../harness/stage.ts";

const SCREEN = { width: 1_280, height: 760 };
const NARROW = { width: 390, height: 760 };

/** A generous timeout, because the machine may be busy. */
const PATIENCE_MS = 60_000;

type ChangeVerb = "Drain" | "Undrain" | "Evict";

interface Traffic {
  readonly services: readonly {
    readonly name: string;
    readonly instances: number;
    readonly healthy: number;
    readonly requests?: { readonly perSecond: number };
  }[];
}

/** A page object that drives the dashboard in a browser. */
export class DashboardPageDriver {
  readonly errors: string[] = [];
  readonly violations: string[] = [];
  readonly #page: Page;
  readonly #origin: string;
  /** The latest `/traffic` response, which the page shows or is about to show. */
  #traffic: Traffic = { services: [] };

  constructor(page: Page, origin: string) {
    this.#page = page;
    this.#origin = origin;
    page.setDefaultTimeout(PATIENCE_MS);
    page.on("pageerror", ({ message }) => this.errors.push(`error: ${message}`));
    page.on("console", (message) => {
      if (message.type() === "error") this.errors.push(`console: ${message.text()}`);
    });
    page.on("response", (response) => {
      if (new URL(response.url()).pathname !== "/traffic" || response.url().includes("service="))
        return;
      void response.json().then(
        (traffic: Traffic) => {
          this.#traffic = traffic;
        },
        () => undefined,
      );
    });
  }

  /** For the steps of a scenario that no method covers. */
  get page(): Page {
    return this.#page;
  }

  /** Waits until a table row that contains `name` also has `text`. */
  async rowShows(name: string, text: string | RegExp): Promise<void> {
    const rows = this.#page.locator("tbody tr", { hasText: name });
    await rows.filter({ hasText: text }).first().waitFor();
  }

  /** Opens an instance's dialog. */
  async ask(verb: ChangeVerb, instance: string): Promise<void> {
    await this.#page.getByRole("button", { name: `${verb} ${instance}`, exact: true }).click();
    await this.#page.getByRole("dialog").getByText(`weir ${verb.toLowerCase()}`).waitFor();
  }

  async confirm(action: string): Promise<void> {
    await this.#page.getByRole("dialog").getByRole("button", { name: action, exact: true }).click();
  }

  /** Waits for a dialog's outcome, and closes the dialog. @returns the whole status message */
  async dismiss(outcome: string): Promise<string> {
    const status = this.#page.getByRole("dialog").getByRole("status");
    const text = await status.filter({ hasText: outcome }).innerText();
    await this.#page.keyboard.press("Escape");
    await status.waitFor({ state: "detached" });
    return text;
  }

  /** Opens a view and waits until its data has loaded. */
  async open(view: string): Promise<void> {
    await this.#page.goto(`${this.#origin}/${view}`);
    await this.#page.locator("main h1").waitFor();
    const content = this.#page.locator("main tbody tr, main svg a, main li");
    await content.or(this.#page.getByText("No problems found.")).first().waitFor();
  }

  async look(how: "light" | "dark" | "narrow"): Promise<void> {
    await this.#page.emulateMedia({ colorScheme: how === "dark" ? "dark" : "light" });
    await this.#page.setViewportSize(how === "narrow" ? NARROW : SCREEN);
  }

  async shows(text: string): Promise<void> {
    await this.#page.getByText(text).first().waitFor();
  }

  async showsRate(): Promise<void> {
    await this.#page.locator('td[data-label="Requests"]', { hasText: /\d/ }).first().waitFor();
  }

  /** Runs an axe accessibility scan and records the violations. */
  async check(where: string): Promise<void> {
    const { violations } = await new AxeBuilder({ page: this.#page }).analyze();
    for (const { id, nodes } of violations) {
      this.violations.push(`${where}: ${id}: ${nodes.length} times, such as ${nodes[0]?.html}`);
    }
  }

  /** Compares the service table with the latest `/traffic` response. @returns the differences */
  async differences(): Promise<string[]> {
    let found: string[] = [];
    const look = async (): Promise<boolean> => {
      const { services } = this.#traffic;
      const rows = await this.#page.locator("tbody tr").allInnerTexts();
      const shown = rows.map((row) => row.split(/\s*[\t\n]\s*/)).sort();
      found = services.flatMap(({ name, instances, healthy, requests }) => {
        const { perSecond } = requests ?? {};
        const row = shown.find(([first]) => first === name) ?? [];
        const isSame = row.includes(`${healthy} of ${instances}`) && isShown(row, perSecond);
        return isSame ? [] : [`${name} is shown as ${row.join(" ")}, and has ${perSecond}/s`];
      });
      if (services.length !== rows.length) found.push(`${rows.length} of ${services.length} rows`);
      return found.length === 0 && services.length > 0;
    };
    // Polls, because the page may not have rendered the latest response yet.
    await waitUntil("the page shows what the API says", look, { timeoutMs: PATIENCE_MS }).catch(
      () => undefined,
    );
    return found;
  }

  /** Changes an instance from the service view. @returns the dialog's status message */
  async change(verb: ChangeVerb, instance: string, outcome: string): Promise<string> {
    await this.ask(verb, instance);
    await this.check(`${verb} dialog`);
    await this.confirm(verb);
    return this.dismiss(outcome);
  }

  /** Sets a weight, and waits until the table shows it. */
  async weigh(instance: string, weight: number): Promise<void> {
    const page = this.#page;
    await page.getByRole("button", { name: `Weight 100 of ${instance}: change` }).click();
    const dialog = page.getByRole("dialog");
    await dialog.getByLabel("New weight").fill(String(weight));
    await dialog.getByText(`${instance} ${weight}`).waitFor();
    await this.check("Weight dialog");
    await dialog.getByRole("button", { name: "Set weight" }).click();
    await dialog.getByText("The weight is set").waitFor();
    await page.keyboard.press("Escape");
    await page.getByRole("button", { name: `Weight ${weight} of ${instance}: change` }).waitFor();
  }

  async instances(): Promise<{ readonly id: string; readonly state: string }[]> {
    const rows = await this.#page.locator(".instances tbody tr").allInnerTexts();
    return rows.map((row) => {
      const [id = "", state = ""] = row.split("\t").map((cell) => cell.trim().split(/\s/)[0]);
      return { id, state: state.toLowerCase() };
    });
  }

  /** Returns the newest events, each formatted as `INSTANCE EVENT`. */
  async events(count: number): Promise<string[]> {
    const rows = await this.#page.locator(".events tbody tr").allInnerTexts();
    return rows.slice(0, count).map((row) => {
      const [, event = "", , instance = ""] = row.split("\t").map((cell) => cell.trim());
      return `${instance} ${event}`;
    });
  }

  /** Saves a screenshot as WebP, which is a third of the size of a PNG. */
  async picture(path: string): Promise<void> {
    // Moves the mouse away so that no row is highlighted.
    await this.#page.mouse.move(0, 0);
    await this.#page.waitForTimeout(2_500);
    const session = await this.#page.context().newCDPSession(this.#page);
    const picture = { format: "webp", quality: 92 } as const;
    const { data } = await session.send("Page.captureScreenshot", picture);
    await writeFile(path, Buffer.from(data, "base64"));
  }
}

/** Whether the row shows the rate. Allows for rounding to three significant digits. */
function isShown(row: readonly string[], perSecond: number | undefined): boolean {
  if (perSecond === undefined) return row.includes("–");
  return row.some(
    (cell) => Math.abs(Number(cell.replaceAll(",", "")) - perSecond) <= 0.006 * perSecond,
  );
}

/** Opens the dashboard in a new browser, which is closed with the stage. */
export async function openDashboard(
  stage: Stage,
  executablePath: string,
  admin: string,
): Promise<DashboardPageDriver> {
  const browser = await chromium.launch({ executablePath });
  stage.onClose(() => browser.close());
  // Disables animations, which distort the contrast checks.
  const context: BrowserContext = await browser.newContext({
    viewport: SCREEN,
    reducedMotion: "reduce",
    locale: "en-GB",
  });
  const dashboard = new DashboardPageDriver(await context.newPage(), `http://${admin}`);
  await context.pages()[0]?.goto(`http://${admin}/`);
  return dashboard;
}
