/** A bot that echoes what users write to it: `node bot.ts http://127.0.0.1:8080 "$(chatctl token echo)"` */
import { openClient } from "chatcells";

const [url = "", token = ""] = process.argv.slice(2);
const chat = await openClient({ urls: [url], token });

/** The last message that was handled in each conversation. `read` can be higher, because a reply marks all earlier messages as read. */
const handled = new Map<string, number>();

/** Replies to the unread messages, including those that arrived while the bot was offline. */
function reply(): void {
  for (const { id, read } of chat.conversations()) {
    if (!handled.has(id)) handled.set(id, read);
    for (const { cseq = 0, from, body, re, deleted } of chat.messages(id)) {
      if (cseq <= (handled.get(id) ?? 0) || from === chat.user) continue;
      handled.set(id, cseq);
      chat.markRead(id, cseq);
      // Two bots that reply to replies would never stop.
      if (re === undefined && !deleted) chat.sendAndWait(id, body, { re: cseq }).catch(console.error);
    }
  }
}

chat.listen(() => {
  const { connection } = chat;
  if (connection.state !== "stopped") reply();
  else if (connection.why !== "closed") {
    console.error(connection.message);
    process.exit(1);
  }
});
process.once("SIGTERM", () => chat.close());
