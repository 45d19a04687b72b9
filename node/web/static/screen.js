// The screen of a VM, using noVNC.
import RFB from "/static/lib/novnc/core/rfb.js"
import { find, keep, view } from "./remote.js"

/** @type {RFB | undefined} */
let screen
const fit = find("#fit", HTMLInputElement), typing = find("#typing", HTMLFormElement), text = find("#text", HTMLTextAreaElement)

keep(socket => {
  const next = new RFB(view, socket)
  next.scaleViewport = fit.checked
  next.background = "transparent"
  next.addEventListener("connect", () => { if (document.activeElement === document.body) next.focus({ preventScroll: true }) })
  screen = next
})

view.addEventListener("focus", () => screen?.focus({ preventScroll: true }))
fit.addEventListener("change", () => { if (screen) screen.scaleViewport = fit.checked })
find("#cad", HTMLButtonElement).addEventListener("click", () => screen?.sendCtrlAltDel())

/** The keys of an English (US) keyboard, with what they type alone and with Shift. */
const alone = "`1234567890-=qwertyuiop[]\\asdfghjkl;'zxcvbnm,./ \n\t"
const shifted = "~!@#$%^&*()_+QWERTYUIOP{}|ASDFGHJKL:\"ZXCVBNM<>?"
const codes = ["Backquote", ..."1234567890", "Minus", "Equal", ..."QWERTYUIOP", "BracketLeft", "BracketRight", "Backslash",
  ..."ASDFGHJKL", "Semicolon", "Quote", ..."ZXCVBNM", "Comma", "Period", "Slash", "Space", "Enter", "Tab"]
  .map(code => code.length > 1 ? code : /\d/.test(code) ? "Digit" + code : "Key" + code)

/** The keysyms of X11 that are not the character's own number (keysymdef.h). */
const keysyms = new Map([["\n", 0xff0d], ["\t", 0xff09]]), shiftKey = 0xffe1

/** keyTime is what QEMU needs for the four events of a key with Shift, in milliseconds: 10 for each (-vnc key-delay-ms). */
const keyTime = 40

/**
 * type presses the keys of a text one after the other.
 * @param {string} all
 */
async function type(all) {
  const to = screen
  for (const c of all) {
    if (!to || screen !== to) return // do not send the rest of a password to a new connection
    const withShift = !alone.includes(c), code = codes[(withShift ? shifted : alone).indexOf(c)] ?? ""
    if (withShift) to.sendKey(shiftKey, "ShiftLeft", true)
    to.sendKey(keysyms.get(c) ?? c.charCodeAt(0), code)
    if (withShift) to.sendKey(shiftKey, "ShiftLeft", false)
    await new Promise(done => setTimeout(done, keyTime))
  }
}

text.addEventListener("input", () => {
  const strange = new Set([...text.value].filter(c => !alone.includes(c) && !shifted.includes(c)))
  text.setCustomValidity(strange.size > 0 ? text.dataset.wrong + [...strange].join(" ") : "")
})
typing.addEventListener("beforetoggle", () => {
  const { left, bottom } = find("[popovertarget=typing]", HTMLButtonElement).getBoundingClientRect()
  typing.style.inset = `${bottom + 4}px auto auto max(.5rem, min(${left}px, 100vw - 20.5rem))`
})
typing.addEventListener("submit", event => {
  event.preventDefault()
  const all = text.value
  text.value = ""
  typing.hidePopover()
  screen?.focus({ preventScroll: true })
  void type(all)
})
