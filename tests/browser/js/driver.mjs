// A remote control for a real browser: one JSON command per line on standard
// input, one JSON answer with its id per line on standard output, in the order
// in which they are done. The Go tests hold the story; this holds playwright.
// Usage: node driver.mjs /path/to/chromium
import { createInterface } from "node:readline";
import { chromium } from "playwright-core";

const browser = await chromium.launch({
  executablePath: process.argv[2],
  args: ["--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--disable-background-networking"],
});
const profiles = new Map(); // number → promise of { context, tabs }

/** A profile has storage and connections of its own, as if it were another browser. */
async function makeProfile() {
  const context = await browser.newContext({ viewport: { width: 1280, height: 900 }, ignoreHTTPSErrors: true });
  context.setDefaultTimeout(60_000); // a guard against hanging, generous as CI machines are slow
  return { context, tabs: new Map() }; // name → { page, problems }
}

function profileOf(number) {
  if (!profiles.has(number)) profiles.set(number, makeProfile());
  return profiles.get(number);
}

/** What must not happen on a page: console errors, exceptions, policy violations. */
function watch(page) {
  const problems = [];
  page.on("console", (m) => ["error", "warning"].includes(m.type()) && problems.push(`console ${m.type()}: ${m.text()}`));
  page.on("pageerror", (e) => problems.push(`exception: ${e.stack ?? e}`));
  page.on("requestfailed", (r) => problems.push(`request failed: ${r.url()}: ${r.failure()?.errorText}`));
  return problems;
}

const commands = {
  async open({ profile, tab, url, scheme, width, height }) {
    const page = await profile.context.newPage();
    if (scheme) await page.emulateMedia({ colorScheme: scheme });
    if (width) await page.setViewportSize({ width, height });
    profile.tabs.set(tab, { page, problems: watch(page) });
    const response = await page.goto(url);
    if (url.startsWith("file:")) return { status: 200, policy: "" }; // there is no HTTP in it
    return { status: response.status(), policy: response.headers()["content-security-policy"] ?? "" };
  },
  fill: ({ page, selector, value }) => page.fill(selector, value),
  change: async ({ page, selector, value }) => {
    await page.fill(selector, value);
    await page.locator(selector).blur();
  },
  press: ({ page, selector, value }) => page.press(selector, value),
  type: ({ page, value }) => page.keyboard.type(value),
  click: ({ page, selector }) => page.click(selector),
  dblclick: ({ page, selector }) => page.dblclick(selector, { delay: 200 }),
  wait: ({ page, selector, value }) => page.locator(selector).filter({ hasText: value }).first().waitFor({ state: "attached" }),
  text: ({ page, selector }) => page.locator(selector).first().innerText(),
  count: ({ page, selector }) => page.locator(selector).count(),
  evaluate: ({ page, value }) => page.evaluate(value),
  problems: ({ problems }) => problems.splice(0),
  shot: ({ page, value }) => page.screenshot({ path: value, fullPage: true }).then(() => null),
  window: ({ page, value }) => page.screenshot({ path: value }).then(() => null),
  date: ({ profile, value }) => profile.context.clock.setSystemTime(new Date(value)).then(() => null),
  reload: ({ page }) => page.reload().then(() => null),
  close: async ({ profile, page, tab }) => {
    await page.close();
    profile.tabs.delete(tab);
  },
  leave: ({ profile, number }) => {
    profiles.delete(number);
    return profile.context.close();
  },
};

async function answer({ id, profile: number, ...command }) {
  try {
    const profile = await profileOf(number);
    const value = await commands[command.do]({ ...command, number, profile, ...profile.tabs.get(command.tab) });
    return { id, value: value ?? null };
  } catch (error) {
    return { id, error: String(error.message ?? error) };
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  answer(JSON.parse(line)).then((done) => process.stdout.write(JSON.stringify(done) + "\n"));
}
await browser.close();
