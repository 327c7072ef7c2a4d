/** Tracks the size of each object of a medium, and their total. */
export class ObjectSizes {
  readonly #bytes = new Map<string, number>();
  #sum = 0;

  /** The names of all objects. */
  get names(): string[] {
    return [...this.#bytes.keys()];
  }

  /** The bytes of all objects together. */
  get sum(): number {
    return this.#sum;
  }

  /** Whether there is an object of that name. */
  has(name: string): boolean {
    return this.#bytes.has(name);
  }

  /** Records an object's size. */
  set(name: string, byteLength: number): void {
    this.#sum += byteLength - (this.#bytes.get(name) ?? 0);
    this.#bytes.set(name, byteLength);
  }

  /** Records an object's removal. */
  delete(name: string): void {
    this.#sum -= this.#bytes.get(name) ?? 0;
    this.#bytes.delete(name);
  }
}
