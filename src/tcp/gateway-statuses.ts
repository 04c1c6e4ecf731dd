/** What a proxy answers while it cannot reach the node behind it. */
export const gatewayStatuses: ReadonlySet<number> = new Set([502, 503, 504])
