// Replaces the fields of a form that have a syntax by controls (internal/ui/pickers.html). The form still sends the field's text. A text
// that the controls cannot show stays as it is.

/** @typedef {HTMLInputElement | HTMLSelectElement} Control */

/**
 * @typedef {object} Picker
 * @property {(text: string, controls: Control[]) => boolean} show puts a text into the controls, if they can show it
 * @property {(controls: Control[], before: string) => string | null} read returns their text, or null if the user wants to type it
 */

/**
 * fill gives the controls the values in their order, and reports whether they have taken them.
 * @param {Control[]} controls
 * @param {string[]} values
 */
function fill(controls, values) {
  controls.forEach((control, i) => { control.value = values[i] ?? "" })
  return controls.every((control, i) => control.value === (values[i] ?? ""))
}

/** @param {Control[]} controls */
const valuesOf = controls => controls.map(control => control.value)

/** The units of a duration in milliseconds, the largest first. */
const units = new Map([["d", 86400000], ["h", 3600000], ["m", 60000], ["s", 1000], ["ms", 1]])

/** @type {Picker} */
const duration = {
  show(text, controls) {
    if (text === "" || text === "0") return fill(controls.slice(0, 1), [text])
    if (!/^(\d+(ms|[dhms]))+$/.test(text)) return false
    const parts = [...text.matchAll(/(\d+)(ms|[dhms])/g)], unit = parts.at(-1)?.[2] ?? ""
    const ms = parts.reduce((sum, [, count, name]) => sum + Number(count) * (units.get(name ?? "") ?? 0), 0)
    return fill(controls, [String(ms / (units.get(unit) ?? 1)), unit])
  },
  read(controls) {
    const [count = "", unit] = valuesOf(controls)
    return count === "" || count === "0" ? count : count + unit
  },
}

/** @type {Picker} */
const keep = {
  show(text, controls) {
    const rules = text === "all" ? [] : text.split(",")
    const counts = controls.map(control => rules.find(rule => rule === parseInt(rule) + (control.dataset.unit ?? "")))
    return counts.filter(Boolean).length === rules.length && fill(controls, counts.map(rule => rule ? String(parseInt(rule)) : ""))
  },
  read: controls => controls.filter(c => Number(c.value) > 0).map(c => c.value + c.dataset.unit).join(",") || "all",
}

/** @type {Picker} */
const time = { show: (text, controls) => fill(controls, [text]), read: controls => valuesOf(controls).join("") }

/** @type {Picker} */
const timeWindow = {
  show: (text, controls) => text.split("-").length <= 2 && fill(controls, text.split("-")),
  read: controls => valuesOf(controls).some(Boolean) ? valuesOf(controls).join("-") : "",
}

/** @type {Picker} */
const timeZone = {
  show(text, controls) {
    const names = new Set(["UTC", ...Intl.supportedValuesOf("timeZone"), text || "UTC"])
    controls[0]?.append(...[...names].map(name => new Option(name)))
    return fill(controls, [text || "UTC"])
  },
  read: time.read,
}

/** This option of a list stands for something else than one of its words. */
const other = "-"

/** @type {Picker} */
const hours = {
  show(text, controls) {
    const [, from, until] = text.match(/^(\d+)-(\d+)$/) ?? []
    const shown = fill(controls, from && until ? [other, from, until] : [text, "22", "6"])
    for (const hour of controls.slice(1)) hour.hidden = !from
    return shown
  },
  read(controls) {
    const [word = "", from, until] = valuesOf(controls)
    for (const hour of controls.slice(1)) hour.hidden = word !== other
    return word === other ? `${from}-${until}` : word
  },
}

/** @type {Picker} */
const option = { show: time.show, read: ([list]) => list && list.value !== other ? list.value : null }

/** @param {string} text */
const namesIn = text => text.split(",").map(name => name.trim()).filter(Boolean)

/**
 * number shows beside each ticked box its place in the list.
 * @param {Control[]} boxes
 * @param {string[]} chosen
 */
function number(boxes, chosen) {
  for (const box of boxes) {
    const place = chosen.indexOf(box.value) + 1, note = box.parentElement?.querySelector("small")
    if (box instanceof HTMLInputElement) box.checked = place > 0
    if (note) note.textContent = place > 0 && chosen.length > 1 ? String(place) : ""
  }
}

/** @type {Picker} */
const names = {
  show(text, boxes) {
    number(boxes, namesIn(text))
    return boxes.length > 0 && namesIn(text).every(name => valuesOf(boxes).includes(name))
  },
  read(boxes, before) {
    const ticked = valuesOf(boxes.filter(box => box instanceof HTMLInputElement && box.checked))
    const chosen = [...new Set([...namesIn(before).filter(name => ticked.includes(name)), ...ticked])]
    number(boxes, chosen)
    return chosen.join(", ")
  },
}

/** @type {Picker} */
const cards = {
  show(text, buttons) {
    for (const button of buttons) button.toggleAttribute("checked", button.value === text)
    return valuesOf(buttons).includes(text)
  },
  read: buttons => buttons.find(button => button.matches(":checked"))?.value ?? "",
}

const pickers = new Map(Object.entries({
  duration, days: duration, keep, time, window: timeWindow, zone: timeZone, hours, option, names, cards,
}))

/**
 * illustrate marks the preset that equals a picker's text, and the hours that its window touches. The bar of hours begins at noon.
 * @param {Element} group
 * @param {string} text
 */
function illustrate(group, text) {
  for (const preset of group.querySelectorAll("button")) preset.setAttribute("aria-pressed", String(preset.value === text))
  const [from = 0, until = 0] = text ? text.split("-").map(at => parseInt(at) + Number(at.slice(3)) / 60) : []
  group.querySelectorAll(".day i").forEach((cell, i) => {
    const hour = (i + 12) % 24, hasBegun = hour + 1 > from, hasNotEnded = hour < until
    cell.classList.toggle("open", from >= until ? hasBegun || hasNotEnded : hasBegun && hasNotEnded)
  })
}

for (const group of document.querySelectorAll("[data-picker]")) {
  const picker = pickers.get(group.getAttribute("data-picker") ?? "")
  const field = document.getElementById(group.getAttribute("data-field") ?? "")
  const controls = /** @type {Control[]} */ ([...group.querySelectorAll("input, select")])
  if (!picker || !(field instanceof HTMLInputElement || field instanceof HTMLSelectElement) || !picker.show(field.value, controls)) continue
  for (const name of ["aria-describedby", "aria-invalid", "aria-errormessage"]) {
    if (field.hasAttribute(name)) controls[0]?.setAttribute(name, field.getAttribute(name) ?? "")
  }
  field.required = false // a browser cannot point at a hidden field, and the server checks it too
  field.hidden = true
  group.removeAttribute("hidden")
  if (field.autofocus) controls[0]?.focus()
  field.labels?.[0]?.addEventListener("click", () => controls[0]?.focus())
  illustrate(group, field.value)
  group.addEventListener("click", ({ target }) => {
    if (!(target instanceof HTMLButtonElement)) return
    picker.show(target.value, controls)
    group.dispatchEvent(new Event("input", { bubbles: true }))
  })
  group.addEventListener("input", () => {
    const text = picker.read(controls, field.value)
    field.value = text ?? ""
    illustrate(group, field.value)
    if (text !== null) return
    group.setAttribute("hidden", "")
    field.hidden = false
    field.focus()
  })
}
