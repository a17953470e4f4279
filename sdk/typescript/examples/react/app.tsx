/** A small messenger: conversations, messages with files, typing indicators and presence. */
import { bodyFiles, bodyText, type ClientConversation, type ClientMessage } from "chatcells";
import { useChat, useConnection, useConversation, useConversations, useMessages, usePresence, useSignedOut, useTyping } from "chatcells/react";
import { type ReactElement, useEffect, useState } from "react";

export function App(): ReactElement {
  const conversations = useConversations();
  const connection = useConnection();
  const [open, setOpen] = useState<string>();
  if (useSignedOut()) return <main>You are signed out.</main>;
  return (
    <>
      <nav aria-label="Conversations">
        <h1>Chats</h1>
        <p role="status">{connection.state === "stopped" ? connection.message : connection.state}</p>
        <SignOut />
        <form action={(form) => setOpen(`user:${form.get("user")}`)}>
          <input name="user" aria-label="Start a chat with" placeholder="Start a chat with" required />
        </form>
        <ul>
          {conversations.map((conversation) => (
            <li key={conversation.id}>
              <button type="button" onClick={() => setOpen(conversation.id)}>
                <Title conversation={conversation} />
                {conversation.unread > 0 && `, ${conversation.unread} unread`}
                {conversation.mentions && ", mentions you"}
              </button>
            </li>
          ))}
        </ul>
      </nav>
      <main>{open && <Conversation key={open} conv={open} />}</main>
    </>
  );
}

function SignOut(): ReactElement {
  const chat = useChat();
  const signOut = async () => {
    const unsent = await chat.countUnsent();
    if (unsent === 0 || confirm(`Sign out and discard unsent messages (${unsent})?`)) await chat.signOut({ discardUnsent: true });
  };
  return (
    <button type="button" onClick={() => signOut().catch(console.error)}>
      Sign out
    </button>
  );
}

function Title({ conversation }: { conversation: ClientConversation }): ReactElement {
  const user = conversation.with ?? conversation.other;
  const presence = usePresence(user);
  return <>{`${conversation.name ?? user}${presence?.online ? " (online)" : ""}`}</>;
}

function Conversation({ conv }: { conv: string }): ReactElement {
  const chat = useChat();
  const conversation = useConversation(conv);
  const { messages, send, loadOlder, markRead } = useMessages(conv);
  const typing = useTyping(conv);
  const [status, setStatus] = useState("");
  const report = (error: unknown) => setStatus(String(error));

  const newest = messages.filter((message) => message.cseq).at(-1)?.cseq ?? 0;
  useEffect(() => {
    const read = () => {
      if (!document.hidden) markRead(newest);
    };
    read();
    document.addEventListener("visibilitychange", read);
    return () => document.removeEventListener("visibilitychange", read);
  }, [markRead, newest]);

  const attach = async (file: File) => {
    const { id, name } = await chat.upload(conv, file, { onProgress: ({ sent, total }) => setStatus(`Uploaded ${sent} of ${total} bytes`) });
    await send({ files: [{ id, name }] }, { files: [id] });
  };
  const save = async (id: string) => location.assign((await chat.download(conv, id)).url);

  return (
    <>
      <h2>{conversation && <Title conversation={conversation} />}</h2>
      <button type="button" onClick={() => loadOlder().catch(report)}>
        Load older messages
      </button>
      <ol aria-label="Messages">
        {messages.map((message) => (
          <Bubble key={message.cseq ?? message.mid} message={message} onSave={(id) => save(id).catch(report)} />
        ))}
      </ol>
      <p>{typing.users.length > 0 && `${typing.users.join(", ")} is typing`}</p>
      <form action={(form) => void send(form.get("text")).catch(report)}>
        <input name="text" aria-label="Message" autoComplete="off" required onChange={typing.notify} />{" "}
        <button type="submit" disabled={conversation?.frozen || conversation?.silenced}>
          Send
        </button>
      </form>
      <input type="file" aria-label="Send a file" onChange={({ target }) => target.files?.[0] && attach(target.files[0]).catch(report)} />
      <p role="status">{status}</p>
    </>
  );
}

function Bubble({ message, onSave }: { message: ClientMessage; onSave: (file: string) => void }): ReactElement {
  if (message.lost) return <li>(lost on the server)</li>;
  return (
    <li>
      <b>{message.from}</b> {message.deleted ? "(deleted)" : bodyText(message.body)}{" "}
      {bodyFiles(message.body).map(({ id, name }) => (
        <button type="button" key={id} onClick={() => onSave(id)}>
          {name}
        </button>
      ))}{" "}
      {message.replies && <small>Replies: {message.replies} </small>}
      <small>{message.error ?? message.state}</small>
    </li>
  );
}
