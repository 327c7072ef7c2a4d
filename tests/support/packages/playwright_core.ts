import { requirePackage, type Untyped } from "./require_package.ts";

export const { chromium } = requirePackage("playwright-core");

export type Browser = Untyped;
export type CDPSession = Untyped;
export type Page = Untyped;
