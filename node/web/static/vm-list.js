// Keeps the selection in the list of VMs while searches and live updates replace its rows.

/** @type {Set<string>} */
const selected = new Set()

/** @returns {HTMLInputElement[]} the boxes of the rows that are shown */
const boxes = () => [...document.querySelectorAll("input")].filter(e => e.name === "vm")

/** The VM whose box was clicked last. A click with Shift selects the rows from there. */
let anchor = ""

/** show makes the boxes, the count and the buttons agree with the selection. */
function show() {
  const rows = boxes(), all = document.getElementById("select-all"), count = document.querySelector("#selection output")
  for (const box of rows) box.checked = selected.has(box.value)
  if (all instanceof HTMLInputElement) {
    all.checked = rows.length > 0 && rows.every(box => box.checked)
    all.indeterminate = !all.checked && rows.some(box => box.checked)
  }
  const text = count?.getAttribute("data-text")?.replace("#", String(selected.size)) ?? ""
  if (count && count.textContent !== text) count.textContent = text
  for (const button of document.querySelectorAll("#selection button")) button.toggleAttribute("disabled", selected.size === 0)
}

addEventListener("click", ({ target, shiftKey }) => {
  if (!(target instanceof HTMLInputElement) || (target.name !== "vm" && target.id !== "select-all")) return
  let names = boxes().map(box => box.value)
  if (target.name === "vm") {
    const here = names.indexOf(target.value), from = shiftKey && names.includes(anchor) ? names.indexOf(anchor) : here
    names = names.slice(Math.min(from, here), Math.max(from, here) + 1)
    anchor = target.value
  }
  for (const name of names) {
    if (target.checked) selected.add(name)
    else selected.delete(name)
  }
  show()
})

// The selection includes rows that a later search has hidden.
addEventListener("formdata", event => {
  if (!(event instanceof FormDataEvent) || !(event.target instanceof Element) || event.target.id !== "selection") return
  for (const name of selected) if (!event.formData.getAll("vm").includes(name)) event.formData.append("vm", name)
}, true)

/** adopt takes over boxes that were ticked before this script ran, or that the browser has restored. */
function adopt() {
  for (const box of boxes()) if (box.checked) selected.add(box.value)
  show()
}
addEventListener("pageshow", adopt)
adopt()
new MutationObserver(show).observe(document.querySelector("main") ?? document.body, { childList: true, subtree: true })
