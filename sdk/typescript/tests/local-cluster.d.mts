export function startCluster(chatctl: string, spec?: string, flags?: readonly string[]): Promise<{ data: string; site: string; stop(): Promise<void> }>;
