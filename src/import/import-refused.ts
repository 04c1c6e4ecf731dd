/** The import has not begun, and the same command would not either. The message says why. */
export class ImportRefused extends Error {}
