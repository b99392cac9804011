// Lets `import` find the packages on NODE_PATH, as `require` does. Node.js loads it before a client.
const modules = require("module");
const { pathToFileURL } = require("url");
const { isMainThread } = require("worker_threads");

/** A package beside the client comes first. */
async function resolve(specifier, context, next) {
  try {
    return await next(specifier, context);
  } catch (error) {
    const isPackage = error.code === "ERR_MODULE_NOT_FOUND" && !/^[./]/.test(specifier);
    for (const place of isPackage ? (process.env.NODE_PATH ?? "").split(":") : []) {
      try {
        return await next(specifier, { ...context, parentURL: pathToFileURL(place).href });
      } catch {
        // The next place may have it.
      }
    }
    throw error;
  }
}

exports.resolve = resolve;
// Node.js has it since 18.19, and loads this file again in a thread for hooks.
if (isMainThread) modules["register"]?.(pathToFileURL(__filename).href);
