/** Outages of the chat server, as a page sees them. */
import type { TestContext } from "node:test";
import type { Page } from "playwright-core";
import { open } from "./browser.ts";
import { DESKTOP } from "./screens.ts";

export interface Outage {
  readonly page: Page;
  begin(): Promise<void>;
  end(): void;
}

/** A page whose chat connections can be refused while its own files still load. */
export async function interruptible(t: TestContext, path: string): Promise<Outage> {
  let isDown = false;
  const sockets: { close(): Promise<void> }[] = [];
  const page = await open(t, path, {
    ...DESKTOP,
    isCutOff: true,
    serviceWorkers: "block",
    prepare: async (context) => {
      await context.route(/\/v1\/(sse|poll|cmd|files)/, (route) => (isDown ? route.abort() : route.fallback()));
      await context.routeWebSocket(/\/v1\/ws/, (socket) => (isDown ? socket.close() : sockets.push(socket, socket.connectToServer())));
    },
  });
  const begin = async (): Promise<void> => {
    isDown = true;
    await Promise.all(sockets.splice(0).map((socket) => socket.close()));
    await page.getByText("Reconnecting since").waitFor();
  };
  const end = (): void => {
    isDown = false;
    for (const tab of page.context().pages()) void tab.evaluate(() => dispatchEvent(new Event("online")));
  };
  return { page, begin, end };
}
