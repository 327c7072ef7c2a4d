// Playwright stays at 1.65: 1.66 keeps every tab visible, even with `noDefaults`, and the contract
// suite must hide tabs.
import { requirePackage, type Untyped } from "./require_package.ts";

export const { chromium } = requirePackage("playwright-core");

export type Browser = Untyped;
export type CDPSession = Untyped;
export type Page = Untyped;
