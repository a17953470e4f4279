/**
 * The other addresses of a local cluster. `chatctl scale` can remove the replica that served this page, and the client then connects to
 * one of these. They are stored, because the page also loads from the service worker's cache once its own address is gone.
 */

interface Gateways {
  readonly urls: readonly string[];
  /** They accept connections from this page's origin. */
  readonly any_origin: boolean;
}

const KEY = `gateways ${location.pathname}`;
const PROBE_TIME_MAX_MS = 3_000;

let known = stored();

function stored(): Gateways {
  try {
    return { urls: [], any_origin: false, ...JSON.parse(localStorage.getItem(KEY) ?? "{}") };
  } catch {
    // Storage is disabled.
    return { urls: [], any_origin: false };
  }
}

export async function learnGateways(): Promise<void> {
  try {
    known = (await (await fetch("v1/gateways")).json()) as Gateways;
    localStorage.setItem(KEY, JSON.stringify(known));
  } catch (error) {
    console.warn("failed to update the cluster's other addresses:", error);
  }
}

export function fallbackUrls(): readonly string[] {
  return known.any_origin ? known.urls : [];
}

/** This page at another address that responds. It helps when the client cannot connect there from here, or needs a new token. */
export async function pageElsewhere(): Promise<string | undefined> {
  const probe = async (url: string): Promise<string> => {
    await fetch(`${url}icon.svg`, { mode: "no-cors", cache: "no-store", signal: AbortSignal.timeout(PROBE_TIME_MAX_MS) });
    return url + location.search + location.hash;
  };
  return Promise.any(known.urls.map(probe)).catch(() => undefined);
}
