/**
 * A chat box for any page of a platform, by one script:
 *
 * `<script src="/widget.js" data-server="https://chat.example.org" data-token="/chat-token" data-with="support" async></script>`
 */
import { openClient } from "chatcells";
import { Box } from "./box.ts";

/** What the platform's own server answers to whom it knows: `{"user":"alice","token":"…"}` */
interface Pass {
  readonly user: string;
  readonly token: string;
}

const { server, token: path, with: partner, title = "Chat with us" } = document.currentScript!.dataset;

async function fetchPass(): Promise<Pass> {
  const answer = await fetch(path!);
  if (!answer.ok) throw new Error(`failed to get a chat token: ${path} returned ${answer.status}`);
  return (await answer.json()) as Pass;
}

async function start(): Promise<void> {
  if (!server || !path || !partner) throw new Error("the script of the chat box needs data-server, data-token and data-with");
  let first: Pass | undefined = await fetchPass();
  const { user } = first;
  const token = async (): Promise<string> => {
    const pass = first ?? (await fetchPass());
    first = undefined;
    return pass.token;
  };
  const chat = await openClient({ urls: [server], user, token });
  document.body.append(new Box(chat, partner, title).element);
}

void start();
