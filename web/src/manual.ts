// Where the manual is.

const MANUAL = "https://github.com/binnacle-project/binnacle/blob/main/docs/";

/** The address of a page of the manual, or of its contents. */
export const manualHref = (page = "README.md"): string => MANUAL + page;
