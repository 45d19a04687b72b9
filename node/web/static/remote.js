// Code shared by the screen and serial console pages of a VM: a connection that
// reconnects automatically, and the key that releases the keyboard.

/** The server uses these close codes when reconnecting would not help (node/web/screen.go). */
const signedOut = 4401, forbidden = 4403

/** firstWait and maxWait are how long the page waits before it connects again, in milliseconds. */
const firstWait = 500, maxWait = 5000

/**
 * find returns an element that the page has.
 * @template {HTMLElement} T
 * @param {string} selector
 * @param {new () => T} type
 * @returns {T}
 */
export function find(selector, type) {
  const e = document.querySelector(selector)
  if (!(e instanceof type)) throw new Error(`the page has no ${selector}`)
  return e
}

export const part = find(".remote", HTMLElement), view = find(".remote .view", HTMLElement)
const link = find(".remote .link", HTMLElement)

/**
 * say shows the connection status. An empty text means that the connection is healthy.
 * @param {string | undefined} text
 */
export const say = text => { if (link.textContent !== text) link.textContent = text ?? "" }

/**
 * keep connects to the VM and reconnects whenever the connection ends: the VM may have migrated or restarted.
 * @param {(socket: WebSocket) => void} use is given each new connection
 */
export function keep(use) {
  let wait = firstWait
  const connect = () => {
    const socket = new WebSocket(location.origin.replace(/^http/, "ws") + part.dataset.url)
    socket.binaryType = "arraybuffer"
    const works = () => { say(""); wait = firstWait }
    // A serial console may stay silent. If the server refuses a connection, it does so immediately.
    let quiet = 0
    socket.addEventListener("open", () => { quiet = setTimeout(works, 1000) })
    socket.addEventListener("message", event => {
      clearTimeout(quiet)
      if (typeof event.data === "string") say(part.dataset.held) // the only text that the server sends
      else works()
    })
    socket.addEventListener("close", event => {
      clearTimeout(quiet)
      if (event.code === signedOut) return say(part.dataset.over)
      if (event.code === forbidden) return say(event.reason)
      say(`${event.reason || part.dataset.lost}. ${part.dataset.again}`)
      setTimeout(connect, wait)
      wait = Math.min(2 * wait, maxWait)
    })
    use(socket)
  }
  say(part.dataset.connecting)
  connect()
}

// The VM gets every key, including Tab and Escape. This shortcut returns the focus to the buttons, as in Remote Desktop.
part.addEventListener("keydown", event => {
  if (event.code !== "Home" || !event.ctrlKey || !event.altKey) return
  event.preventDefault()
  event.stopImmediatePropagation()
  find(".remote .do button", HTMLButtonElement).focus()
  dispatchEvent(new Event("blur")) // noVNC then releases Ctrl and Alt in the guest
}, { capture: true })

find("#full", HTMLButtonElement).addEventListener("click", async () => {
  if (document.fullscreenElement) return document.exitFullscreen()
  await part.requestFullscreen()
  // If the browser supports it, Escape then goes to the VM too; holding it down leaves full screen.
  const keyboard = /** @type {{ keyboard?: { lock(): Promise<void> } }} */ (navigator).keyboard
  await keyboard?.lock()
})

document.querySelector("#own-window")?.addEventListener("click", () => {
  const address = new URL(location.href)
  address.searchParams.set("alone", "yes")
  open(address, address.href, "popup,width=1100,height=950")
})

const question = document.body.appendChild(document.createElement("dialog"))
question.className = "ask"
question.addEventListener("click", event => {
  if (!(event.target instanceof HTMLAnchorElement)) return
  event.preventDefault()
  question.close()
})

// A reset must not reload the page: "Press any key to boot from CD" is over before the screen would be back.
document.addEventListener("submit", async event => {
  const form = event.target, said = find(".said", HTMLElement)
  if (!(form instanceof HTMLFormElement) || event.defaultPrevented) return
  const path = form.getAttribute("action") ?? ""
  if (path !== "/do" && path !== "/wizard") return
  event.preventDefault()
  question.close()
  view.focus({ preventScroll: true })
  const body = new URLSearchParams([...new FormData(form, event.submitter)].map(([name, value]) => [name, String(value)]))
  try {
    const response = await (form.method === "get" ? fetch(`${path}?${body}`) : fetch(path, { method: "POST", body }))
    const page = new DOMParser().parseFromString(await response.text(), "text/html")
    const confirmation = page.querySelector("main form.form[action='/wizard']")
    if (confirmation) {
      question.replaceChildren(confirmation)
      question.showModal()
    } else {
      said.textContent = page.querySelector(".result > p, .said:not(:empty)")?.textContent ?? part.dataset.over ?? ""
    }
  } catch {
    said.textContent = part.dataset.lost ?? ""
  }
})
