/** The keys of the journal's workload. This file imports no library, so the suite can share it. */
export const JOURNALED = { prefix: "journaled/" };
