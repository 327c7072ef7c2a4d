/**
 * This repository's lint rules: the globals that each module may not use (see `layers.ts`), and
 * conventions that Deno's recommended rules do not cover.
 */
import { type Module, moduleOf, MODULES, type Platform } from "../layers.ts";
import { commentTags, commentWidth } from "./comments.ts";

/** Globals that pure modules may not use, each with a hint. */
const IMPURE = new Map([
  ["Date", "pass time in as a number, or take a Clock"],
  ["Temporal", "pass time in as a number, or take a Clock"],
  ["Intl", "results depend on the machine's locale"],
  ["WeakRef", "results depend on the garbage collector"],
  ["FinalizationRegistry", "results depend on the garbage collector"],
  ["console", "return the event and let the caller log it"],
  ["performance", "pass time in as a number, or take a Clock"],
  ["crypto", "take a Prng, or the bytes"],
  ["fetch", "leave I/O to the caller"],
  ["setTimeout", "count ticks; the driver holds the Clock"],
  ["setInterval", "count ticks; the driver holds the Clock"],
  ["queueMicrotask", "return instead; the driver schedules the next step"],
]);

/** Sources of real time, which the simulator cannot control. */
const UNSIMULATED = new Set([
  "Date",
  "Temporal",
  "performance",
  "setTimeout",
  "setInterval",
  "queueMicrotask",
  "requestAnimationFrame",
  "requestIdleCallback",
]);

/** The module of a file, given its absolute path. */
function modulePathOf(filename: string): string | undefined {
  const path = filename.replaceAll("\\", "/");
  const at = path.lastIndexOf("/src/");
  return moduleOf(at < 0 ? path : path.slice(at + 1));
}

function moduleFor(context: Deno.lint.RuleContext): Module | undefined {
  return MODULES[modulePathOf(context.filename) ?? ""];
}

function platformOf(context: Deno.lint.RuleContext): Platform | undefined {
  return moduleFor(context)?.platform;
}

function inSource(context: Deno.lint.RuleContext): boolean {
  return modulePathOf(context.filename) !== undefined;
}

/**
 * Whether the file's text has a word without which a rule finds nothing. Deno tries every selector
 * on every node, so a rule returns no selectors for the other files. A new selector needs its word
 * too.
 *
 * @param words Regular expressions that match at the start of a word.
 */
function mentions(context: Deno.lint.RuleContext, ...words: string[]): boolean {
  return new RegExp(`\\b(?:${words.join("|")})`).test(context.sourceCode.text);
}

/** Whether an identifier refers to a global, unlike `x.name` or `{ name: … }`. */
function isGlobalUse(node: Deno.lint.Identifier): boolean {
  const parent = node.parent;
  if (parent.type === "MemberExpression") {
    const { object } = parent;
    const onGlobal = object.type === "Identifier" && object.name === "globalThis";
    return object === node || parent.computed || onGlobal;
  }
  if (parent.type === "Property") return parent.value === node;
  return !KEYED.has(parent.type);
}

/** Node types in which an identifier is a key. */
const KEYED = new Set([
  "MethodDefinition",
  "PropertyDefinition",
  "TSPropertySignature",
  "TSMethodSignature",
  "ImportSpecifier",
  "ExportSpecifier",
]);

/** Pure modules use no clock, randomness, output or locale. */
const pure: Deno.lint.Rule = {
  create(context) {
    if (platformOf(context) !== "ecmascript") return {};
    const words = [...IMPURE.keys(), "random", "localeCompare", "toLocale", "await"];
    if (!mentions(context, ...words)) return {};
    return {
      Identifier(node) {
        const hint = IMPURE.get(node.name);
        if (hint === undefined || !isGlobalUse(node)) return;
        context.report({ node, message: `${node.name} is not allowed in a pure module`, hint });
      },
      'MemberExpression[object.name="Math"][property.name="random"]'(node) {
        context.report({
          node,
          message: "Math.random is not allowed in a pure module",
          hint: "take a Prng",
        });
      },
      "CallExpression[callee.property.name=/^(localeCompare|toLocale.*)$/]"(node) {
        context.report({ node, message: "the result depends on the machine's locale" });
      },
      AwaitExpression(node) {
        context.report({
          node,
          message: "a pure module must not await",
          hint: "let the caller await",
        });
      },
    };
  },
};

/** Whether this is `Date` as a type or as `new Date(value)`, neither of which reads the clock. */
function isGivenDate({ name, parent }: Deno.lint.Identifier): boolean {
  return name === "Date" && (parent.type === "TSTypeReference" ||
    parent.type === "NewExpression" && parent.arguments.length === 1);
}

/** Simulated modules take their clock and randomness as arguments. */
const simulated: Deno.lint.Rule = {
  create(context) {
    if (moduleFor(context)?.isSimulated !== true) return {};
    const words = [...UNSIMULATED, "random", "getRandomValues", "AbortSignal\\W+timeout"];
    if (!mentions(context, ...words)) return {};
    const hint = "take a Clock or a Prng: the simulator runs this code, too";
    return {
      Identifier(node) {
        if (!UNSIMULATED.has(node.name) || !isGlobalUse(node) || isGivenDate(node)) return;
        context.report({ node, message: `${node.name} is not simulated`, hint });
      },
      "MemberExpression[property.name=/^(random|getRandomValues|randomUUID)$/]"(node) {
        context.report({ node, message: "this source of randomness is not simulated", hint });
      },
      'MemberExpression[object.name="AbortSignal"][property.name="timeout"]'(node) {
        context.report({ node, message: "AbortSignal.timeout is not simulated", hint });
      },
    };
  },
};

/** Only server modules may use the `Deno` global. */
const noDenoGlobal: Deno.lint.Rule = {
  create(context) {
    const platform = platformOf(context);
    if (platform === undefined || platform === "server" || !mentions(context, "Deno")) return {};
    const hint = "only server modules may; take a function or an open handle";
    return {
      Identifier(node) {
        if (node.name !== "Deno" || !isGlobalUse(node)) return;
        context.report({ node, message: "this module must not use Deno", hint });
      },
      "TSQualifiedName[left.name='Deno']"(node) {
        context.report({ node, message: "this module must not use Deno", hint });
      },
    };
  },
};

/** The file that owns what a page can lose. */
const PAGE_MODULE = "/src/platform/page.ts";

/** Only one file uses Web Locks, opens broadcast channels and listens for a page's suspension. */
const page: Deno.lint.Rule = {
  create(context) {
    if (!inSource(context) || context.filename.replaceAll("\\", "/").endsWith(PAGE_MODULE)) {
      return {};
    }
    if (!mentions(context, "navigator", "BroadcastChannel", "addEventListener")) return {};
    const report = (hint: string) => (node: Deno.lint.Node) =>
      context.report({ node, message: `only ${PAGE_MODULE.slice(1)} may use this API`, hint });
    return {
      'MemberExpression[property.name="locks"]'(node: Deno.lint.MemberExpression) {
        const isWebLocks = /\bnavigator$/.test(context.sourceCode.getText(node.object));
        if (isWebLocks) report("use holdLock() or heldLocks()")(node);
      },
      'NewExpression[callee.name="BroadcastChannel"]': report("use openChannel()"),
      CallExpression({ callee, arguments: [type] }) {
        const isListening = /addEventListener$/.test(context.sourceCode.getText(callee));
        if (!isListening || type?.type !== "Literal") return;
        if (/^(pagehide|pageshow|freeze|resume)$/.test(`${type.value}`)) {
          report("use onResume()")(type);
        }
      },
    };
  },
};

/**
 * The expression that an inline handler returns at once: null for none, undefined if it does more.
 */
function resultOf(handler: Deno.lint.Node | undefined): Deno.lint.Node | null | undefined {
  if (handler?.type !== "ArrowFunctionExpression" && handler?.type !== "FunctionExpression") return;
  const { body } = handler;
  if (body?.type !== "BlockStatement") return body;
  const [first] = body.body;
  if (first === undefined) return null;
  return first.type === "ReturnStatement" ? first.argument : undefined;
}

function isNothing(node: Deno.lint.Node | null): boolean {
  return node === null || node.type === "Identifier" && node.name === "undefined";
}

function isConstant(node: Deno.lint.Node | null): boolean {
  switch (node?.type) {
    case "Literal":
      return true;
    case "TemplateLiteral":
      return node.expressions.length === 0;
    case "UnaryExpression":
      return isConstant(node.argument);
    case "TSAsExpression":
      return isConstant(node.expression);
    case "ArrayExpression":
      return node.elements.every(isConstant);
    case "ObjectExpression":
      return node.properties.every((each) => each.type === "Property" && isConstant(each.value));
    default:
      return isNothing(node);
  }
}

function isListOfOne(node: Deno.lint.Node | undefined): boolean {
  return node?.type === "ArrayExpression" && node.elements.length === 1 &&
    node.elements[0].type !== "SpreadElement";
}

/** Whether a call has the form `const [outcome] = await call`. */
function isResultRead({ parent }: Deno.lint.CallExpression): boolean {
  return parent.type === "AwaitExpression" && parent.parent.type === "VariableDeclarator";
}

/** A rejection handler must use its error or have an effect. */
const noSilentCatch: Deno.lint.Rule = {
  create(context) {
    // A test may turn a failure that it provokes into a value.
    const isTest = /(^|[\\/])tests[\\/]/.test(context.filename) && !inSource(context);
    if (!mentions(context, "catch", ...isTest ? [] : ["then", "void", "allSettled"])) return {};
    const check = (node: Deno.lint.Node, handler: Deno.lint.Node | undefined) => {
      const result = resultOf(handler);
      if (result === undefined || !(isTest ? isNothing(result) : isConstant(result))) return;
      context.report({
        node,
        message: "this handler discards every error",
        hint: "handle the expected error and rethrow the others, or log it",
      });
    };
    return {
      'CallExpression[callee.property.name="catch"]'(node: Deno.lint.CallExpression) {
        check(node, node.arguments[0]);
      },
      'CallExpression[callee.property.name="then"]'(node: Deno.lint.CallExpression) {
        if (!isTest) check(node, node.arguments[1]);
      },
      'CallExpression[callee.property.name="allSettled"]'(node: Deno.lint.CallExpression) {
        if (isTest || !isListOfOne(node.arguments[0]) || isResultRead(node)) return;
        context.report({
          node,
          message: "this call discards every error of one promise",
          hint: "handle the error, or catch it and say why it may be dropped",
        });
      },
      'ExpressionStatement > UnaryExpression[operator="void"]'(node) {
        if (!inSource(context)) return;
        context.report({
          node,
          message: "a promise that is not awaited loses its error",
          hint: "await it, or pass it to the owner of background tasks",
        });
      },
    };
  },
};

/** String unions instead of enums, `#x` instead of `private`, and named exports. */
const conventions: Deno.lint.Rule = {
  create(context) {
    if (!inSource(context)) return {};
    if (!mentions(context, "enum", "private", "protected", "constructor", "export default")) {
      return {};
    }
    return {
      TSEnumDeclaration(node) {
        context.report({ node, message: "no enum", hint: "a const object or a string union" });
      },
      "[accessibility=/^(private|protected)$/]"(node: Deno.lint.Node) {
        // A constructor has no `#` form.
        if (node.type === "MethodDefinition" && node.kind === "constructor") return;
        context.report({ node, message: "no access keyword", hint: "write #name" });
      },
      TSParameterProperty(node) {
        context.report({ node, message: "no parameter property", hint: "declare the field" });
      },
      ExportDefaultDeclaration(node) {
        context.report({ node, message: "no default export", hint: "export it by name" });
      },
    };
  },
};

/** A `@default` that follows other text on its line. A mention in backticks does not match. */
const plugin: Deno.lint.Plugin = {
  name: "kvorum",
  rules: {
    pure,
    platform: noDenoGlobal,
    simulated,
    page,
    "no-silent-catch": noSilentCatch,
    conventions,
    "comment-tags": commentTags,
    "comment-width": commentWidth,
  },
};
export default plugin;
