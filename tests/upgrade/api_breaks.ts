/** Compares the exports of two source trees with the TypeScript compiler. */
// deno-lint-ignore-file no-explicit-any
import { createRequire } from "node:module";
import { npmPackage } from "../runtimes/npm_program.ts";

const ts = createRequire(import.meta.url)(await npmPackage("typescript", "5.9.3"));

const OPTIONS = {
  strict: true,
  target: ts.ScriptTarget.ESNext,
  module: ts.ModuleKind.ESNext,
  moduleResolution: ts.ModuleResolutionKind.Bundler,
  allowImportingTsExtensions: true,
  jsx: ts.JsxEmit.Preserve,
  types: [],
};

/** The parsed files that comparisons share, by path: the current tree and the built-in types. */
const parsed = new Map<string, any>();

/** A compiler host that parses each file outside `before` only once. */
function hostFor(before: string): any {
  const host = ts.createCompilerHost(OPTIONS);
  return {
    ...host,
    getSourceFile(path: string, ...rest: unknown[]) {
      const file = parsed.get(path) ?? host.getSourceFile(path, ...rest);
      if (!path.startsWith(before)) parsed.set(path, file);
      return file;
    },
  };
}

function entriesOf(root: string): Record<string, string> {
  const { exports } = JSON.parse(Deno.readTextFileSync(`${root}/deno.json`));
  return Object.fromEntries(
    Object.entries<string>(exports).map(([name, path]) => [name, `${root}/${path.slice(2)}`]),
  );
}

/**
 * Lists what a program written against the tree `before` could use and the tree `after` lacks:
 * entry points, exports, members, parameters, options and the values that an option accepts.
 * Each break is listed once, under the shortest path to it.
 *
 * With `bothWays`, each object type must also be assignable in both directions, because a program
 * can build or copy a result as well as read its options. Only instances of classes, and exported
 * constants that gain a member, are exempt.
 */
export function apiBreaks(before: string, after: string, { bothWays = false } = {}): string[] {
  const [old, now] = [entriesOf(before), entriesOf(after)];
  const entries = [...Object.values(old), ...Object.values(now)];
  const program = ts.createProgram(entries, OPTIONS, hostFor(before));
  const comparison = new Comparison(program.getTypeChecker(), before, bothWays);
  for (const [name, path] of Object.entries(old)) {
    if (name in now) {
      comparison.modules(name, program.getSourceFile(path), program.getSourceFile(now[name]));
    } else comparison.breaks.add(`${name} is missing`);
  }
  return comparison.finish();
}

/**
 * Whether the program supplies a value; null for an exported interface, which can go either way.
 */
type Direction = boolean | null;

/** Two types to compare. */
type Pair = [path: string, old: any, now: any, isInput: Direction];

class Comparison {
  readonly breaks = new Set<string>();
  readonly #checker: any;
  readonly #before: string;
  readonly #bothWays: boolean;
  readonly #waiting: Pair[] = [];
  /** The paths of exported constants. Their named types are compared as types. */
  readonly #constants = new Set<string>();
  readonly #seen = new Set<string>();

  constructor(checker: any, before: string, bothWays: boolean) {
    this.#bothWays = bothWays;
    this.#checker = checker;
    this.#before = before;
  }

  modules(entry: string, ...files: any[]): void {
    const checker = this.#checker;
    const [old, now] = files.map((file) => this.#exportsOf(file));
    for (const [name, { symbol, flags }] of old) {
      const [path, other] = [`${entry} ${name}`, now.get(name)];
      if (flags === ts.SymbolFlags.BlockScopedVariable) this.#constants.add(path);
      for (
        const [flag, typeOf] of [["Type", "getDeclaredTypeOfSymbol"], ["Value", "getTypeOfSymbol"]]
      ) {
        if (!(flags & ts.SymbolFlags[flag])) continue;
        if (!(other?.flags & ts.SymbolFlags[flag])) this.breaks.add(`${path} is missing`);
        else {this.#waiting.push([
            path,
            checker[typeOf](symbol),
            checker[typeOf](other.symbol),
            flag === "Value" || symbol.flags & ts.SymbolFlags.Class ? false : null,
          ]);}
      }
    }
  }

  /** Each export's declaration, and whether a program sees it as a type, a value or both. */
  #exportsOf(file: any): Map<string, any> {
    const checker = this.#checker;
    const module = checker.getSymbolAtLocation(file);
    return new Map(
      (module === undefined ? [] : checker.getExportsOfModule(module)).map((each: any) => {
        const symbol = each.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(each) : each;
        const isTypeOnly = each.declarations.some(ts.isTypeOnlyExportDeclaration);
        const flags = isTypeOnly ? symbol.flags & ~ts.SymbolFlags.Value : symbol.flags;
        // A class exported as a type is no value, but its one flag says both.
        return [each.name, { symbol, flags: flags || ts.SymbolFlags.Interface }];
      }),
    );
  }

  finish(): string[] {
    for (const pair of this.#waiting) this.#types(...pair);
    return [...this.breaks].sort();
  }

  #types(...[path, oldType, nowType, isInput]: Pair): void {
    const checker = this.#checker;
    const [old, now] = [oldType, nowType].map((type) => checker.getNonNullableType(type));
    if (old === now || isOpen(old) || isOpen(now)) return;
    const isOurs = this.#isOurs(old.aliasSymbol) || this.#isOurs(old.symbol);
    // Generic types have endless instances, so a declaration is compared once.
    const key = [old, now].map((type) => {
      const declaration = (type.aliasSymbol ?? type.symbol)?.declarations?.[0];
      return isOurs && declaration !== undefined
        ? `${declaration.getSourceFile().fileName}:${declaration.pos}:${type.getConstructSignatures().length}`
        : type.id;
    }).join() + isInput;
    if (this.#seen.has(key)) return;
    this.#seen.add(key);

    if (old.isUnion() || now.isUnion() || !isObject(old) || !isObject(now)) {
      return this.#alternatives(path, old, now, isInput);
    }
    if (!isOurs && old.target !== undefined && old.target === now.target && old.typeArguments) {
      // A built-in type such as Promise or Array.
      const [olds, nows] = [old, now].map((type) => checker.getTypeArguments(type));
      for (const [i, each] of olds.entries()) this.#waiting.push([path, each, nows[i], isInput]);
      return;
    }
    this.#members(path, old, now, isInput);
    for (const kind of [ts.SignatureKind.Call, ts.SignatureKind.Construct]) {
      this.#calls(
        path,
        checker.getSignaturesOfType(old, kind),
        checker.getSignaturesOfType(now, kind),
        isInput,
      );
    }
  }

  /**
   * Unions and primitives: an input must accept what it did, an output must not change its kind.
   */
  #alternatives(path: string, old: any, now: any, isInput: Direction): void {
    const checker = this.#checker;
    const [olds, nows] = [old, now].map((type) => type.isUnion() ? type.types : [type]);
    const isVoid = old.flags & (ts.TypeFlags.Void | ts.TypeFlags.Never);
    for (const each of olds) {
      if (isVoid || checker.isTypeAssignableTo(each, now)) continue;
      const objects = nows.filter(isObject);
      if (isObject(each) && objects.length > 0) {
        const shared = (other: any) =>
          Number(other.symbol?.name === each.symbol?.name) +
          each.getProperties().filter((member: any) => {
            const same = other.getProperty(member.name);
            return same &&
              checker.isTypeAssignableTo(
                checker.getTypeOfSymbol(member),
                checker.getTypeOfSymbol(same),
              );
          }).length;
        const closest = objects.toSorted((a: any, b: any) => shared(b) - shared(a))[0];
        this.#waiting.push([path, each, closest, isInput]);
      } else if (isInput || !nows.some((other: any) => checker.isTypeAssignableTo(other, each))) {
        this.breaks.add(`${path} lost ${checker.typeToString(each)}`);
      }
    }
    if (!this.#bothWays || isInput || isVoid) return;
    for (const each of nows.filter((type: any) => !isObject(type))) {
      if (checker.isTypeAssignableTo(each, old)) continue;
      this.breaks.add(`${path} gained ${checker.typeToString(each)}`);
    }
  }

  #members(path: string, old: any, now: any, isInput: Direction): void {
    const checker = this.#checker;
    const [olds, nows] = [old, now].map((type) =>
      new Map<string, any>(
        type.getProperties().filter(({ name, valueDeclaration }: any) =>
          !/^(#|prototype$)/.test(name) && !isInternal(valueDeclaration)
        )
          .map((member: any) => [member.name.replace(/@\d+$/, ""), member]),
      )
    );
    const isOptional = (member: any) => member.flags & ts.SymbolFlags.Optional;
    for (const [name, member] of olds) {
      const other = nows.get(name);
      if (other === undefined) this.breaks.add(`${path}.${name} is missing`);
      else if (this.#isOurs(member)) {
        if (this.#bothWays && !isInput && isOptional(other) && !isOptional(member)) {
          this.breaks.add(`${path}.${name} is now optional`);
        }
        this.#waiting.push([
          `${path}.${name}`,
          checker.getTypeOfSymbol(member),
          checker.getTypeOfSymbol(other),
          isInput,
        ]);
      }
    }
    // Only the library makes the instances of its classes.
    if (!isInput && !this.#bothWays || old.symbol?.flags & ts.SymbolFlags.Class) return;
    if (this.#constants.has(path)) return;
    for (const [name, member] of nows) {
      if (isOptional(member) || olds.has(name) && !isOptional(olds.get(name))) continue;
      this.breaks.add(`${path}.${name} is now required`);
    }
  }

  #calls(path: string, olds: any[], nows: any[], isInput: Direction): void {
    const checker = this.#checker;
    for (const [i, old] of olds.entries()) {
      if (isInternal(old.declaration)) continue;
      const fit = (now: any) =>
        old.parameters.filter((_: any, at: number) =>
          now.parameters[at]?.name === old.parameters[at].name
        ).length - Math.abs(now.minArgumentCount - old.minArgumentCount);
      const now = olds.length === nows.length
        ? nows[i]
        : nows.toSorted((a, b) => fit(b) - fit(a))[0];
      if (now === undefined) return void this.breaks.add(`${path}() is missing`);
      if (!isInput && now.minArgumentCount > old.minArgumentCount) {
        this.breaks.add(`${path}() requires more arguments`);
      }
      for (const [at, parameter] of old.parameters.entries()) {
        const place = `${path}(${parameter.name})`;
        if (now.parameters[at] === undefined) this.breaks.add(`${place} is missing`);
        else {
          const [a, b] = [old, now].map((each) => checker.getTypeOfSymbol(each.parameters[at]));
          this.#waiting.push([place, a, b, isInput === null ? null : !isInput]);
        }
      }
      this.#waiting.push([`${path}()`, old.getReturnType(), now.getReturnType(), isInput]);
    }
  }

  #isOurs(symbol: any): boolean {
    return symbol?.declarations?.[0]?.getSourceFile().fileName.startsWith(this.#before) ?? false;
  }
}

function isObject(type: any): boolean {
  return type.isIntersection()
    ? type.types.every(isObject)
    : (type.flags & ts.TypeFlags.Object) !== 0;
}

/** Whether a type is generic or unresolved, and so cannot be compared. */
function isOpen(type: any): boolean {
  return type.isUnionOrIntersection()
    ? type.types.some(isOpen)
    : (type.flags & (ts.TypeFlags.Instantiable | ts.TypeFlags.Any)) !== 0;
}

/** Whether a declaration is private or marked `@internal`, and so carries no promise. */
function isInternal(declaration: any): boolean {
  return declaration !== undefined &&
    ((ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.Private) !== 0 ||
      ts.getJSDocTags(declaration).some(({ tagName }: any) => tagName.text === "internal"));
}
