// Does what the key says.
import { Fail, NotLeader, serve } from "./schism.mjs";

serve({
  speaks: ["read", "cas", "create"],
  open: (node, run) => {
    if (node.name !== "n1") throw node.name === "follower" ? new NotLeader("n2") : new Error("refused");
    console.info("connected");
    return { acks: run.options.acks, uses: 0 };
  },
  act: async (link, { key, timeout_ms, attach }) => {
    link.uses += 1;
    attach("response");
    const errors = { refuse: new Fail("full"), follow: new NotLeader("n2"), error: new Error("reset"), panic: null };
    if (key in errors) throw errors[key];
    if (key === "hang") await new Promise((resolve) => setTimeout(resolve, 3600000));
    return { option: link.acks, timeout: timeout_ms, uses: link.uses }[key] ?? JSON.parse(key);
  },
  close: () => Promise.reject(new Error("closed already")),
});
