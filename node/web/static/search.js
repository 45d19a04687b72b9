// Suggests VMs, nodes, pages and actions while the user types into the search field of the header.

const search = document.querySelector(".search"), field = search?.querySelector("input"), list = document.getElementById("suggestions")
const pauseMs = 120

let typing = 0
let asking = new AbortController()

async function suggest() {
  if (!field || !list) return
  asking.abort()
  asking = new AbortController()
  let items = ""
  if (field.value.trim() !== "") {
    const response = await fetch("/suggest?find=" + encodeURIComponent(field.value), { signal: asking.signal, redirect: "manual" })
    if (response.ok) items = await response.text()
  }
  list.innerHTML = items
  list.hidden = list.childElementCount === 0 || !search?.contains(document.activeElement)
}

field?.addEventListener("input", () => {
  clearTimeout(typing)
  typing = setTimeout(() => suggest().catch(() => {}), pauseMs) // Enter still opens the list of VMs
})

search?.addEventListener("keydown", event => {
  if (!(event instanceof KeyboardEvent) || !field || !list || list.hidden) return
  const stops = [field, ...list.querySelectorAll("a")]
  const at = stops.findIndex(e => e === document.activeElement)
  const next = { ArrowDown: at + 1, ArrowUp: at - 1 + stops.length, Escape: 0 }[event.key]
  if (next === undefined) return
  event.preventDefault()
  stops[next % stops.length]?.focus()
  list.hidden = event.key === "Escape"
})

for (const kind of ["pointerdown", "focusin"]) {
  addEventListener(kind, ({ target }) => {
    if (list && !(target instanceof Node && search?.contains(target))) list.hidden = true
  })
}
