/** Lets the cluster reach this browser while the page is closed; `worker.ts` shows what comes. */
import type { ChatClient } from "chatcells";

/** False: the cluster sends no pushes, or this browser takes none. */
export async function startPushes(chat: ChatClient): Promise<boolean> {
  if (chat.pushKey === undefined || !("PushManager" in globalThis)) return false;
  const { pushManager } = await navigator.serviceWorker.ready;
  const options = { userVisibleOnly: true, applicationServerKey: chat.pushKey };
  try {
    const subscription = await pushManager.subscribe(options).catch(async () => {
      // The one that is there may have been made with an earlier key.
      await (await pushManager.getSubscription())?.unsubscribe();
      return pushManager.subscribe(options);
    });
    await chat.registerPush(subscription.toJSON());
    return true;
  } catch {
    return false;
  }
}

/** The browser's subscription stays, as somebody else may use it here. */
export async function stopPushes(chat: ChatClient): Promise<void> {
  if (chat.pushKey === undefined) return;
  // A device ends only its own registration, and the tab that was opened last has this browser's: so this one takes it over first.
  const subscription = await (await navigator.serviceWorker?.getRegistration())?.pushManager?.getSubscription();
  if (subscription) {
    await chat.registerPush(subscription.toJSON()).catch((error) => {
      // What the cluster does not take, no other tab has.
      if (error.code !== 400) throw error;
    });
  }
  await chat.registerPush(undefined);
}

/** Closes the user's notifications and ends the browser's subscription. Unlike `push.unreg`, this also works offline and after a ban. */
export async function endNotifications(user: string): Promise<void> {
  const registration = await navigator.serviceWorker?.getRegistration();
  const shown = (await registration?.getNotifications?.()) ?? [];
  for (const notification of shown) if (notification.tag.startsWith(`${user} `)) notification.close();
  await (await registration?.pushManager?.getSubscription())?.unsubscribe();
}
