/** A way to a server that can be cut, and closed for a while, as networks are. */
import { connect, createServer, type Socket } from "node:net";

export interface Way {
  /** As `127.0.0.1:8080`. */
  readonly address: string;
  isClosed: boolean;
  /** Ends all connections. */
  cut(): void;
  end(): void;
}

export async function wayTo(target: string): Promise<Way> {
  const [host = "", port = ""] = target.split(":");
  const sockets = new Set<Socket>();
  const server = createServer((near) => {
    if (way.isClosed) return void near.destroy();
    const far = connect(Number(port), host);
    for (const [socket, other] of [[near, far], [far, near]] as const) {
      sockets.add(socket);
      socket.on("error", () => {}).on("close", () => (sockets.delete(socket), other.destroy()));
    }
    near.pipe(far).pipe(near);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const cut = () => sockets.forEach((socket) => socket.destroy());
  const way: Way = {
    address: `127.0.0.1:${(server.address() as { port: number }).port}`,
    isClosed: false,
    cut,
    end: () => (server.close(), cut()),
  };
  return way;
}
