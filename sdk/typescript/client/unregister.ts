/** Removes the push registrations at a sign-out. Like `online.ts`, it is loaded on demand and imports only types from the core. */
import type { Command } from "./calls.ts";
import type { Driver } from "./driver.ts";
import type { State } from "./state.ts";

/** A device can remove only its own registration, so this one first takes over those of the other tabs. */
export async function unregister({ session }: State, driver: Driver, registrations: readonly Command[]): Promise<true> {
  const ask = (command: Command): Promise<unknown> => {
    if (session.isStopped) return Promise.reject(new Error("the client has stopped"));
    const answer = new Promise((resolve, reject) => session.calls.add(command, (ok, error) => (ok ? resolve(ok) : reject(error))));
    driver.run();
    return answer;
  };
  for (const registration of new Map(registrations.map((command) => [command.token, command])).values()) {
    // No device holds a registration that the server refuses as invalid.
    await ask(registration).catch((error) => error.code === 400 || Promise.reject(error));
  }
  await ask({ t: "push.unreg" });
  return true;
}
