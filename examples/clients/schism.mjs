// Clients for schism in JavaScript: one file, no dependencies. TypeScript reads the types below.
//
//   import { serve, Fail, NotLeader } from "./schism.mjs";
//   serve({
//     speaks: ["read", "write", "cas"],
//     local: [],                                    // the reads that act() makes local if op.final
//     open: async (node, run) => connection,        // run.options; an error: it did not happen
//     act: async (connection, op) => result,        // op.f, op.key, op.value; op.attach(rawResponse)
//     close: (connection) => {},
//   });
//
// `Fail` means that the operation did not happen, and never will. After any other error nobody
// knows. A `cas` or `create` returns true, or false if it found another value. Never try an operation twice.
import { createInterface } from "node:readline";

/** @typedef {{ name: string, address: string, port: number, vars: Record<string, string> }} Node */
/** @typedef {{ nodes: Node[], options: Record<string, string>, accounts?: Record<string, number> }} Run */
/** @typedef {{ f: string, key: string | null, value: any, node: string, final?: boolean, must_lead?: boolean, timeout_ms: number, attach: (response: any) => void }} Op */

/** The operation certainly did not happen, and never will. */
export class Fail extends Error {}

/** The same, because this node does not lead; with the name of the one that does, if known. */
export class NotLeader extends Fail {
  /** @param {string | null} leader */
  constructor(leader = null) {
    super("not the leader");
    this.leader = leader;
  }
}

/**
 * Answers until standard input ends. One process serves all clients.
 * @template C
 * @param {{ speaks: string[], local?: string[], open: (node: Node, run: Run) => Promise<C> | C,
 *           act: (connection: C, op: Op) => Promise<any> | any, close?: (connection: C) => any }} client
 */
export function serve({ speaks, local, open, act, close = () => {} }) {
  console.log = console.info = console.debug = console.error; // standard output is for answers
  const say = (answer) => process.stdout.write(JSON.stringify(answer) + "\n");
  const nodes = new Map();
  const clients = new Map(); // the connections of each client, by node
  let run;

  const drop = async (link) => {
    try {
      await close(link);
    } catch (error) {
      console.error("a connection could not be closed:", error);
    }
  };

  const answer = async (links, op) => {
    if (!links.has(op.node)) {
      try {
        links.set(op.node, await open(nodes.get(op.node), run));
      } catch (error) {
        throw error instanceof NotLeader ? error : new Fail("could not connect: " + (error?.message ?? error));
      }
    }
    const result = await act(links.get(op.node), op);
    if (["cas", "create"].includes(op.f) && result !== true) {
      if (result === false) throw new Fail("mismatch");
      console.error(`${op.f} must return true or false, not`, result);
      process.exit(1);
    }
    return result ?? null;
  };

  const invoke = async (op) => {
    if (!clients.has(op.client)) clients.set(op.client, new Map());
    const links = clients.get(op.client);
    let raw;
    op.attach = (response) => (raw = response);
    try {
      say({ id: op.id, type: "ok", value: await answer(links, op), raw });
    } catch (error) {
      if (error instanceof NotLeader) {
        say({ id: op.id, raw, type: "fail", error: error.message, leader: error.leader });
      } else if (error instanceof Fail) {
        say({ id: op.id, raw, type: "fail", error: error.message });
      } else {
        say({ id: op.id, raw, type: "info", error: String(error?.message ?? error) });
        const link = links.get(op.node); // who knows in which state it is
        links.delete(op.node);
        if (link !== undefined) drop(link);
      }
    }
  };

  const lines = createInterface({ input: process.stdin, crlfDelay: Infinity });
  lines.on("line", (line) => {
    const message = JSON.parse(line);
    if (message.type === "hello") {
      run = message;
      for (const node of message.nodes) nodes.set(node.name, node);
      say({ type: "ready", protocol: 1, speaks, local, clients: 10000 });
    } else if (message.type === "invoke") {
      invoke(message);
    } else if (message.type === "close") {
      for (const link of clients.get(message.client)?.values() ?? []) drop(link);
      clients.delete(message.client);
    }
  });
  lines.on("close", () => process.exit(0));
}
