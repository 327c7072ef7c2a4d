// A service worker that keeps the page's own files, so that it reloads offline. Kvorum stores the
// data.
const FILES = ["/", "/page.js", "/worker.js", "/endpoints"];
// A network that drops packets never fails a request, so the cache is used after this long.
const NETWORK_TIMEOUT_MS = 2_000;

// `addAll` replaces all files or none, so the cached page and worker are always of one release.
const cacheFiles = async () => await (await caches.open("cart")).addAll(FILES);

addEventListener("install", (event) => event.waitUntil(cacheFiles()));

addEventListener("fetch", (event) => {
  const { pathname } = new URL(event.request.url);
  if (!FILES.includes(pathname)) return;
  const fromNetwork = fetch(event.request);
  const timeout = new Promise((_, reject) => setTimeout(reject, NETWORK_TIMEOUT_MS));
  const fromCache = async () => await caches.match(pathname) ?? fromNetwork;
  event.respondWith(Promise.race([fromNetwork, timeout]).catch(fromCache));
  if (pathname !== "/") return;
  // deno-lint-ignore kvorum/no-silent-catch -- offline, the cache stays as it is
  event.waitUntil(fromNetwork.then(cacheFiles, () => {}));
});
