/** Preloaded into a server, whose wall clock is then 90 s ahead. */
const now = Date.now;
Date.now = () => now() + 90_000;
