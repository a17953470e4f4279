/** Serves the web build, and passes `/v1/` on to the cluster. One origin allows the development sign-in, and lets a test cut the network. */
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer, request } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { extname, join } from "node:path";
import type { Duplex } from "node:stream";

const TYPES: Record<string, string> = { ".html": "text/html", ".js": "text/javascript", ".wasm": "application/wasm" };

export interface Site {
  readonly url: string;
  /** How many requests were meant for the cluster. */
  readonly requests: number;
  /** Offline, the cluster is unreachable. The app's own files still load, as they would on a phone. */
  setOffline(isOffline: boolean): void;
  close(): void;
}

export async function serve(build: string, cluster: string): Promise<Site> {
  const [host, port] = cluster.split(":");
  const sockets = new Set<Duplex>();
  let [isOffline, requests] = [false, 0];
  const server = createServer((near, response) => {
    const { pathname } = new URL(near.url ?? "", "http://site");
    if (!pathname.startsWith("/v1/")) {
      const path = join(build, pathname === "/" ? "index.html" : decodeURIComponent(pathname));
      return void readFile(path).then(
        (content) => response.writeHead(200, { "Content-Type": TYPES[extname(path)] ?? "application/octet-stream" }).end(content),
        () => response.writeHead(404).end(),
      );
    }
    requests++;
    if (isOffline) return void response.destroy();
    const far = request({ host, port, path: near.url, method: near.method, headers: near.headers }, (answer) => {
      answer.on("error", () => response.destroy()).pipe(response.writeHead(answer.statusCode ?? 502, answer.headers));
    });
    near.pipe(far.on("error", () => response.destroy()));
    response.on("close", () => far.destroy());
  });
  server.on("connection", (socket) => sockets.add(socket.on("close", () => sockets.delete(socket))));
  server.on("upgrade", (near, socket) => {
    requests++;
    if (isOffline) return void socket.destroy();
    const far = connect(Number(port), host);
    far.write(`GET ${near.url} HTTP/1.1\r\n${Object.entries(near.headers).map(([name, value]) => `${name}: ${value}\r\n`).join("")}\r\n`);
    for (const [one, other] of [[socket, far], [far, socket]] as const) one.on("error", () => other.destroy()).on("close", () => other.destroy());
    socket.pipe(far).pipe(socket);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const setOffline = (value: boolean): void => {
    isOffline = value;
    if (isOffline) for (const socket of sockets) socket.destroy();
  };
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    get requests() {
      return requests;
    },
    setOffline,
    close() {
      server.close();
      setOffline(true);
    },
  };
}
