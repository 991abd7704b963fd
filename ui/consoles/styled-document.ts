/**
 * xterm.js writes `<style>` elements and `style` attributes, which the content security policy forbids. This
 * stand-in for the document applies the same rules through the CSS object model, which the policy allows.
 */

export interface StyledDocument {
  readonly document: Document;
  /**
   * Patches the real document in the same way during the call, because the scroll bar of xterm.js 6.0 ignores
   * the stand-in.
   */
  during(call: () => void): void;
  dispose(): void;
}

export function createStyledDocument(): StyledDocument {
  const createPlain = document.createElement.bind(document);
  const sheets: CSSStyleSheet[] = [];

  function createStyle(): HTMLElement {
    const sheet = new CSSStyleSheet();
    sheets.push(sheet);
    document.adoptedStyleSheets.push(sheet);
    const set = (rules: string) => sheet.replaceSync(rules);
    return Object.defineProperty(createPlain('template'), 'textContent', { set });
  }

  function setAttribute(this: HTMLElement, name: string, value: string): void {
    if (name === 'style') this.style.cssText = value;
    else HTMLElement.prototype.setAttribute.call(this, name, value);
  }

  const createElement = (tag: string) =>
    tag === 'style' ? createStyle() : Object.assign(createPlain(tag), { setAttribute });

  return {
    document: new Proxy(document, {
      get(target, key) {
        if (key === 'createElement') return createElement;
        const value = Reflect.get(target, key);
        return typeof value === 'function' ? value.bind(target) : value;
      },
    }),
    during(call) {
      Object.assign(document, { createElement });
      try {
        call();
      } finally {
        Reflect.deleteProperty(document, 'createElement');
      }
    },
    dispose() {
      document.adoptedStyleSheets = document.adoptedStyleSheets.filter((sheet) => !sheets.includes(sheet));
    },
  };
}
