export function startCluster(chatctl: string, spec?: string): Promise<{ data: string; site: string; stop(): Promise<void> }>;
