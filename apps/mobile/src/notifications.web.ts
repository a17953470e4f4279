/** `notifications.ts` for the web build, which gets no pushes and shows the badge in its title. The chat page has Web Push. */

export function startPush(): () => void {
  return () => {};
}

export function watchTaps(): () => void {
  return () => {};
}

export async function setBadge(count: number): Promise<void> {
  document.title = count > 0 ? `(${count}) Chatcells` : "Chatcells";
}

export function clearNotifications(): Promise<void> {
  return setBadge(0);
}
