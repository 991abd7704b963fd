/** Buffers that other threads and the disk can use without a copy. */

declare const WebAssembly: {
  Memory: new (pages: { initial: number; maximum: number; shared: true }) => { buffer: SharedArrayBuffer };
};

const wasm_page_bytes = 1 << 16;

/** Direct I/O needs memory that begins at a page boundary, and Node offers that only through WebAssembly. */
export function allocateShared(size_bytes: number): Buffer {
  const pages = Math.ceil(size_bytes / wasm_page_bytes);
  try {
    const { buffer } = new WebAssembly.Memory({ initial: pages, maximum: pages, shared: true });
    return Buffer.from(buffer, 0, size_bytes);
  } catch {
    // WebAssembly reserves several GiB of address space, which a resource limit may forbid. The fallback
    // buffer is not aligned, so file I/O then goes through the page cache.
    return Buffer.from(new SharedArrayBuffer(size_bytes));
  }
}

export const isShared = (bytes: Buffer): boolean => bytes.buffer instanceof SharedArrayBuffer;
