// Keeps an open page in sync with the cluster. The server sends the new content of <main> whenever it has changed;
// without this script, a reload shows the same content.
"use strict"

const calm = matchMedia("(prefers-reduced-motion: reduce)").matches

/**
 * childrenOf returns the children of an element by keys that stay the same through a change: by their names, or
 * else by their order among those of their kind.
 * @param {Element} parent
 * @returns {Map<string, ChildNode>}
 */
function childrenOf(parent) {
  /** @type {Map<string, number>} */
  const counts = new Map()
  return new Map([...parent.childNodes].map(node => {
    const kind = node.nodeName + " " + (node instanceof Element ? node.getAttribute("data-name") ?? node.id : "")
    const count = (counts.get(kind) ?? 0) + 1
    counts.set(kind, count)
    return [count + " " + kind, node]
  }))
}

/**
 * patch updates an element to match another one. Unchanged elements keep their focus, their typed text, and
 * their open state.
 * @param {Element} is
 * @param {Element} next
 */
function patch(is, next) {
  if (is.isEqualNode(next) || is.hasAttribute("data-own")) return // another script manages this element
  for (const { name } of [...is.attributes]) if (!next.hasAttribute(name) && name !== "open") is.removeAttribute(name)
  for (const { name, value } of [...next.attributes]) if (is.getAttribute(name) !== value) is.setAttribute(name, value)
  const had = childrenOf(is), wanted = childrenOf(next)
  // Remove obsolete elements first, so that no remaining element has to be moved, which would drop its focus.
  for (const [key, node] of had) if (!wanted.has(key)) node.remove()
  let at = is.firstChild
  for (const [key, want] of wanted) {
    const same = had.get(key)
    if (same instanceof Element && want instanceof Element) patch(same, want)
    else if (same && same.nodeValue !== want.nodeValue) same.nodeValue = want.nodeValue
    const node = same ?? want
    while (same instanceof Element && at instanceof Text) { // the text node is reinserted later
      const text = at
      at = at.nextSibling
      text.remove()
    }
    if (node === at) at = at.nextSibling
    else is.insertBefore(node, at)
  }
}

/**
 * tiles returns the VM tiles on the page, which glide from node to node.
 * @returns {Map<string, Element>}
 */
const tiles = () => new Map([...document.querySelectorAll(".vm[data-name]")].map(e => [e.getAttribute("data-name") ?? "", e]))

/**
 * move changes the page, and lets every tile glide from where it was.
 * @param {() => void} change
 */
function move(change) {
  const was = new Map([...tiles()].map(([name, e]) => [name, e.getBoundingClientRect()]))
  change()
  if (calm) return
  for (const [name, e] of tiles()) {
    const a = was.get(name), b = e.getBoundingClientRect()
    if (!a || (a.left === b.left && a.top === b.top)) continue
    e.animate([{ transform: `translate(${a.left - b.left}px, ${a.top - b.top}px)`, zIndex: 1 }, { transform: "none", zIndex: 1 }],
      { duration: 420, easing: "cubic-bezier(.3, 0, .1, 1)" })
  }
}

const language = document.documentElement.lang === "en" ? "en-GB" : document.documentElement.lang
const timeOnly = new Intl.DateTimeFormat(language, { timeStyle: "medium" })
const withDay = new Intl.DateTimeFormat(language, { day: "numeric", month: "short", hour: "2-digit", minute: "2-digit" })
const withYear = new Intl.DateTimeFormat(language, { dateStyle: "medium", timeStyle: "short" })
const axisFormats = {
  time: new Intl.DateTimeFormat(language, { timeStyle: "short" }),
  date: new Intl.DateTimeFormat(language, { day: "numeric", month: "short" }),
}

/**
 * localize shows times in the time zone of the user, with the date unless it is today, and the year unless it is this one.
 * @param {Element} within
 */
function localize(within) {
  const now = new Date()
  for (const e of within.querySelectorAll("time")) {
    const at = new Date(e.dateTime)
    const withDate = at.getFullYear() === now.getFullYear() ? withDay : withYear
    e.textContent = (at.toDateString() === now.toDateString() ? timeOnly : withDate).format(at)
  }
  for (const e of within.querySelectorAll("option[data-at]")) {
    const [, ...hints] = (e.textContent ?? "").split(" – ")
    e.textContent = [withYear.format(new Date(e.getAttribute("data-at") ?? "")), ...hints].join(" – ")
  }
  for (const e of within.querySelectorAll("text[data-at]")) {
    e.textContent = axisFormats[e.getAttribute("data-style") === "date" ? "date" : "time"].format(Number(e.getAttribute("data-at")))
  }
}

/**
 * update shows the new content of a page. A new first sentence goes to the title, and to screen readers.
 * @param {Element} main
 * @param {string} html
 */
function update(main, html) {
  const next = document.createElement("main"), headline = () => main.querySelector("h1")?.textContent?.trim() ?? ""
  next.innerHTML = html
  localize(next)
  for (const { name, value } of [...main.attributes]) next.setAttribute(name, value)
  const before = headline(), news = document.getElementById("news")
  move(() => patch(main, next))
  if (headline() === before || !news) return
  news.textContent = headline()
  document.title = document.title.replace(before, headline)
}

/** The verdict with which the title of the tab begins. */
let titleVerdict = document.querySelector("#badge strong")?.textContent ?? ""

/**
 * showConnection replaces the cluster's verdict, in the header and the title, while it is not known.
 * @param {boolean} lost
 */
function showConnection(lost) {
  document.body.classList.toggle("is-lost", lost)
  const verdict = document.querySelector(lost ? ".when-lost strong" : "#badge strong")?.textContent ?? ""
  if (verdict === titleVerdict) return
  document.title = verdict + document.title.slice(titleVerdict.length)
  titleVerdict = verdict
}

/**
 * followFrame keeps the verdict, the flags of the navigation, and the bar with the tasks in progress up to date.
 * @param {EventSource} updates
 */
function followFrame(updates) {
  updates.addEventListener("frame", ({ data }) => {
    const parts = document.createElement("div")
    parts.innerHTML = JSON.parse(data)
    for (const next of [...parts.children]) {
      const is = document.getElementById(next.id)
      if (is) patch(is, next)
    }
    showConnection(false)
  })
  updates.addEventListener("tasks", ({ data }) => {
    const bar = document.getElementById("task-bar")
    if (!bar) return
    const next = /** @type {Element} */ (bar.cloneNode())
    next.innerHTML = JSON.parse(data)
    patch(bar, next)
  })
}

/** The server sends a heartbeat once a second. A server that lost its power closes no connection. */
const patience = 4000

/** followFrameOnly is for the pages on which the user types. */
function followFrameOnly() {
  let seen = 0
  /** @type {EventSource | undefined} */
  let updates
  const connect = () => {
    updates?.close()
    seen = Date.now()
    updates = new EventSource("/live")
    updates.addEventListener("same", () => { seen = Date.now() })
    followFrame(updates)
  }
  connect()
  setInterval(() => {
    if (Date.now() - seen <= patience) return
    showConnection(true)
    connect()
  }, 1000)
}

/**
 * follow keeps a page up to date, even if the node that serves it fails.
 * @param {Element} main
 * @param {Element} said
 */
function follow(main, said) {
  let page = main.getAttribute("data-page") ?? "/", lost = false, seen = Date.now(), asked = seen
  /** @type {EventSource | undefined} */
  let updates
  const here = () => {
    if (lost) said.textContent = ""
    lost = false
    said.classList.remove("is-lost")
    showConnection(false)
    seen = Date.now()
  }
  // A user with too many live pages gets the status 429 and a text that says so.
  const explainRefusal = async () => {
    const stop = new AbortController()
    const response = await fetch("/live?page=" + encodeURIComponent(page), { signal: stop.signal })
    if (response.status === 429) {
      said.textContent = await response.text()
      said.classList.add("is-lost")
      lost = true
    }
    stop.abort()
  }
  const connect = () => {
    updates?.close()
    asked = Date.now()
    updates = new EventSource("/live?page=" + encodeURIComponent(page))
    updates.addEventListener("same", here)
    followFrame(updates)
    updates.onmessage = message => { update(main, JSON.parse(message.data)); here() }
    // An EventSource does not report why it was refused. If the session has expired, any page redirects to the sign-in.
    updates.onerror = () => {
      if (updates?.readyState !== EventSource.CLOSED) return
      fetch("/account", { method: "HEAD" }).then(r => { if (r.url.endsWith("/signin")) location.reload() }, () => {})
      explainRefusal().catch(() => {})
    }
  }
  connect()

  // Another node may have taken over the address by now.
  setInterval(() => {
    if (updates?.readyState !== EventSource.CLOSED && Date.now() - Math.max(seen, asked) <= patience) return
    if (!lost) said.textContent = (main.getAttribute("data-lost") ?? "%s").replace("%s", timeOnly.format(seen))
    lost = true
    said.classList.add("is-lost")
    showConnection(true)
    if (Date.now() - asked >= patience) connect()
  }, 1000)
  // A request to a node that is down would end on the browser's error page.
  main.addEventListener("submit", event => { if (lost) event.preventDefault() })

  // Update a list as the user types into its filter.
  let typing = 0
  main.addEventListener("input", ({ target }) => {
    const form = target instanceof Element && target.closest("form.filters")
    if (!(form instanceof HTMLFormElement)) return
    clearTimeout(typing)
    typing = setTimeout(() => {
      page = location.pathname + "?" + new URLSearchParams([...new FormData(form)].map(([name, value]) => [name, String(value)]))
      history.replaceState(null, "", page)
      connect()
    }, 150)
  })
}

localize(document.body)
const main = document.querySelector("main[data-page]"), said = document.querySelector(".said")
if (main && said) follow(main, said)
else if (document.getElementById("task-bar")) followFrameOnly()

// Typing and clicking keep a session from its idle timeout, also where they cause no request, as on the screen of a VM.
const activityPauseMs = 30000
let reportedActivity = Date.now()
for (const kind of ["keydown", "pointerdown", "wheel"]) {
  addEventListener(kind, () => {
    if (Date.now() - reportedActivity < activityPauseMs || !document.querySelector("form.who")) return
    reportedActivity = Date.now()
    fetch("/sessions/active", { method: "POST", redirect: "manual" }).catch(() => {})
  }, { capture: true, passive: true })
}

// A new cluster, a new backup schedule and a search in the record get the time zone of the user.
const zone = document.querySelector("form:not(:has([role=alert])) #f-zone:is([type=hidden], :has(~ [data-picker=zone]))")
if (zone instanceof HTMLInputElement && !zone.value) zone.value = Intl.DateTimeFormat().resolvedOptions().timeZone

// The key "/" focuses the search field: the list's filter, if the page has one.
addEventListener("keydown", event => {
  if (event.key !== "/" || event.ctrlKey || event.altKey || event.metaKey) return
  if (event.target instanceof Element && event.target.closest("input, textarea, select, [data-own]")) return
  const search = document.querySelector("main input[type=search]") ?? document.querySelector("input[type=search]")
  if (!(search instanceof HTMLInputElement)) return
  event.preventDefault()
  search.select()
  search.focus()
})

// A click elsewhere or the Escape key closes a menu of actions.
addEventListener("click", ({ target }) => {
  for (const menu of document.querySelectorAll("details.menu[open]")) {
    if (target instanceof Element && !menu.contains(target)) menu.removeAttribute("open")
  }
})
addEventListener("keydown", ({ key }) => {
  const summary = document.querySelector("details.menu[open] > summary")
  if (key !== "Escape" || !(summary instanceof HTMLElement) || document.querySelector(":popover-open")) return
  summary.click()
  summary.focus()
})
