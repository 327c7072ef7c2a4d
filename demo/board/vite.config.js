import { VitePWA } from "vite-plugin-pwa";

export default {
  plugins: [VitePWA({ manifest: false, workbox: { navigateFallbackDenylist: [/^\/kv/] } })],
};
