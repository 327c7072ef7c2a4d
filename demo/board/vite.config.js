import react from "@vitejs/plugin-react";
import process from "node:process";
import { VitePWA } from "vite-plugin-pwa";

const server = { target: `http://127.0.0.1:${process.env.PORT ?? 8000}`, ws: true };

export default {
  plugins: [
    react(),
    VitePWA({ manifest: false, workbox: { navigateFallbackDenylist: [/^\/kv/] } }),
  ],
  server: { proxy: { "^/(kv/|sign-in$|sign-out$|token$)": server } },
};
