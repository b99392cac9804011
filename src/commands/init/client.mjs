// Asks the system under test. schism.mjs says what an error means.
import { serve } from "./schism.mjs";

serve({
  speaks: ["read", "write", "delete"],
  open: async (node, { options }) => {
    throw new Error(`connect to ${node.address}:${node.port} here`);
  },
  act: async (connection, op) => {
    switch (op.f) {
      case "read": // the value, an integer, or null if the key is absent
        throw new Error("read op.key here");
      case "write":
        throw new Error("write op.value to op.key here");
      case "delete": // without it a run leaves its keys
        throw new Error("remove op.key here");
    }
  },
  close: (connection) => {},
});
