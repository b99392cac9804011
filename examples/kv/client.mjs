// A client for kvd.py.
import net from "node:net";
import { createInterface } from "node:readline";
import { Fail, NotLeader, serve } from "./schism.mjs";

const open = (node) =>
  new Promise((resolve, reject) => {
    const socket = net.connect({ host: node.address, port: node.port, noDelay: true });
    const connection = { socket, waiting: null };
    const end = (error) => {
      reject(error);
      connection.waiting?.reject(error);
    };
    const lines = createInterface({ input: socket });
    lines.on("line", (line) => connection.waiting?.resolve(JSON.parse(line)));
    lines.on("error", end); // newer versions of Node pass on those of the socket
    socket.on("connect", () => resolve(connection));
    socket.on("error", end);
    socket.on("close", () => end(new Error("connection lost")));
  });

const act = async (connection, { f, key, value, attach }) => {
  const request = f === "cas" ? { f, key, old: value[0], new: value[1] } : { f, key, value };
  const answer = await new Promise((resolve, reject) => {
    connection.waiting = { resolve, reject };
    connection.socket.write(JSON.stringify(request) + "\n");
  });
  attach(answer);
  if ("leader" in answer) throw new NotLeader();
  if (f === "cas" && answer.value !== true) throw new Fail("mismatch");
  return answer.value;
};

serve({ speaks: ["read", "write", "cas"], open, act, close: ({ socket }) => socket.destroy() });
