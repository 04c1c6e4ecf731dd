export function hoistConstants(bundle: string, chosen: RegExp): string
