// The serial console of a VM, using xterm.js.
import { FitAddon } from "/static/lib/xterm/addon-fit.mjs"
import { Terminal } from "/static/lib/xterm/xterm.mjs"
import { keep, view } from "./remote.js"

/** maxPiece limits what is sent at once, in bytes: the server takes messages of 64 KiB. */
const maxPiece = 16 << 10

/** @type {WebSocket | undefined} */
let line
const terminal = new Terminal({ fontFamily: "ui-monospace, monospace", fontSize: 14, scrollback: 10000, theme: { background: "#0b0d0f" } })
const size = new FitAddon()
terminal.loadAddon(size)
terminal.open(view)
new ResizeObserver(() => size.fit()).observe(view)

/** @param {Uint8Array<ArrayBuffer>} bytes */
function send(bytes) {
  if (line?.readyState !== WebSocket.OPEN) return
  for (let i = 0; i < bytes.length; i += maxPiece) line.send(bytes.subarray(i, i + maxPiece))
}
terminal.onData(text => send(new TextEncoder().encode(text)))
terminal.onBinary(text => send(Uint8Array.from(text, c => c.charCodeAt(0))))

keep(socket => {
  socket.addEventListener("message", event => { if (typeof event.data !== "string") terminal.write(new Uint8Array(event.data)) })
  line = socket
})
view.addEventListener("focus", () => terminal.focus())
if (document.activeElement === document.body) terminal.focus()
