/** Proxies as companies have them: they understand HTTP, and are in the way of what is not a plain request. */
import { createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import { connect, type Socket } from "node:net";

export type Hindrance = "none" | "no upgrades" | "whole answers only";

export interface Proxy {
  /** As `127.0.0.1:8080`. */
  readonly address: string;
  hindrance: Hindrance;
  /** The paths of all requests. */
  readonly asked: string[];
  /** WebSockets that came through. */
  upgraded: number;
  /** Ends all connections. */
  cut(): void;
  end(): void;
}

/** Both hindrances include that of upgrades. With a `prefix` such as `/chat`, the proxy strips it and serves nothing outside it. */
export async function proxyTo(target: string, hindrance: Hindrance, prefix = ""): Promise<Proxy> {
  const [host = "", port = ""] = target.split(":");
  const sockets = new Set<Socket>();
  const pathOf = (near: IncomingMessage) => near.url!.split("?")[0]!;
  const isInside = (near: IncomingMessage) => pathOf(near).startsWith(`${prefix}/`);
  const stripped = (near: IncomingMessage) => near.url!.slice(prefix.length);
  const serve = (near: IncomingMessage, answer: ServerResponse) => {
    proxy.asked.push(pathOf(near));
    if (!isInside(near)) return void answer.writeHead(404).end();
    const far = request({ host, port, path: stripped(near), method: near.method, headers: near.headers }, async (response) => {
      response.on("error", () => answer.destroy());
      if (proxy.hindrance !== "whole answers only") {
        answer.writeHead(response.statusCode!, response.headers).flushHeaders();
        return response.pipe(answer);
      }
      const parts: Buffer[] = [];
      response.on("data", (part) => parts.push(part));
      response.on("end", () => answer.writeHead(response.statusCode!, response.headers).end(Buffer.concat(parts)));
    });
    far.on("error", () => answer.destroy());
    answer.on("close", () => far.destroy());
    near.pipe(far);
  };
  const server = createServer(serve);
  server.on("connection", (socket) => sockets.add(socket.on("close", () => sockets.delete(socket))));
  server.on("upgrade", (near, socket: Socket, head) => {
    proxy.asked.push(pathOf(near));
    if (proxy.hindrance !== "none" || !isInside(near)) return void socket.end("HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n");
    proxy.upgraded++;
    const far = connect(Number(port), host);
    const headers = near.rawHeaders.flatMap((name, at, all) => (at % 2 ? [] : [`${name}: ${all[at + 1]}\r\n`]));
    far.write(`GET ${stripped(near)} HTTP/1.1\r\n${headers.join("")}\r\n`);
    far.write(head);
    for (const [one, other] of [[socket, far], [far, socket]] as const) one.on("error", () => {}).on("close", () => other.destroy());
    socket.pipe(far).pipe(socket);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const cut = () => sockets.forEach((socket) => socket.destroy());
  const proxy: Proxy = {
    address: `127.0.0.1:${(server.address() as { port: number }).port}`,
    hindrance,
    asked: [],
    upgraded: 0,
    cut,
    end: () => (server.close(), cut()),
  };
  return proxy;
}
