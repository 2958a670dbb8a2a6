const TARGET = /* @__PURE__ */ Symbol("hawser.target");
const prepared = /* @__PURE__ */ new WeakSet<object>();

type Method = (this: { [TARGET]?: () => object }, ...args: unknown[]) => unknown;

/**
 * Makes an instance work inside a reactive store. Such a store calls methods and getters with a
 * proxy as `this`, and a proxy has no private fields. The members of the class are therefore
 * wrapped, once, so that they run on the original object.
 */
export function allowProxies(instance: object, { prototype }: { prototype: object }): void {
  // The property is a function, because a store would wrap an object in another proxy.
  Object.defineProperty(instance, TARGET, { value: () => instance, configurable: true });
  if (prepared.has(prototype)) return;
  prepared.add(prototype);
  for (const [name, { get, value }] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
    if (name !== "constructor") Object.defineProperty(prototype, name, get ? { get: onTarget(get) } : { value: onTarget(value) });
  }
  // This is the flag of Vue's markRaw. It keeps Vue from wrapping objects that the instance exposes, such as a Yjs document.
  Object.defineProperty(prototype, "__v_skip", { value: true, configurable: true, writable: true });
}

function onTarget(method: Method): Method {
  return function (...args) {
    return method.apply(this?.[TARGET]?.() ?? this, args);
  };
}
