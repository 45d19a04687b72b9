// Shows the values under the pointer in the charts of load, and lets the user choose a time. The arrow keys and Enter do the same.

const locale = document.documentElement.lang === "en" ? "en-GB" : document.documentElement.lang
const dayMs = 86400000
const minuteFormat = new Intl.DateTimeFormat(locale, { day: "numeric", month: "short", hour: "2-digit", minute: "2-digit" })
// The days of the history are those of UTC.
const dayFormat = new Intl.DateTimeFormat(locale, { day: "numeric", month: "short", year: "numeric", timeZone: "UTC" })

/** The step under the cursor. */
let current = 0

/**
 * plotOf returns the chart in which an event took place, with its time axis.
 * @param {Event} event
 */
function plotOf({ target }) {
  const plot = target instanceof Element ? target.closest(".plot") : null
  const card = plot?.closest(".load-card")
  if (!plot || !(card instanceof HTMLElement)) return null
  return { plot, card, sinceMs: Number(card.dataset.since), stepMs: Number(card.dataset.step), steps: Number(card.dataset.steps) }
}

/** @typedef {NonNullable<ReturnType<typeof plotOf>>} Place */

/**
 * describe returns the time and the values of the current step.
 * @param {Place} place
 */
function describe({ plot, card, sinceMs, stepMs }) {
  const time = (stepMs < dayMs ? minuteFormat : dayFormat).format(sinceMs + current * stepMs)
  const values = [...plot.querySelectorAll("[data-values]")]
    .map(curve => ({ label: curve.getAttribute("data-label"), value: curve.getAttribute("data-values")?.split(" ")[current] }))
    .filter(({ value }) => value !== "-")
    .map(({ label, value }) => `${label} ${value}`.trim())
  return `${time} · ${values.length > 0 ? `${values.join(", ")} ${plot.getAttribute("data-unit")}` : card.dataset.none}`
}

/**
 * moveCursor draws a line through a step in all charts, and its values in one.
 * @param {Place} place
 * @param {number} step
 */
function moveCursor(place, step) {
  current = Math.max(0, Math.min(place.steps - 1, step))
  const share = (current + 0.5) / place.steps
  for (const cursor of place.card.querySelectorAll(".cursor")) {
    const text = cursor.querySelector("text"), box = cursor.querySelector("rect")
    if (!text || !box) continue
    const active = place.plot.contains(cursor)
    cursor.removeAttribute("display")
    cursor.setAttribute("x", `${100 * share}%`)
    text.textContent = active ? describe(place) : ""
    const width = active ? text.getComputedTextLength() + 16 : 0
    box.setAttribute("width", String(width))
    box.setAttribute("x", String(-width * share)) // so that it stays within the chart
    text.setAttribute("x", String(8 - width * share))
  }
}

/**
 * stepAt returns the step under the pointer.
 * @param {Place} place
 * @param {MouseEvent} event
 */
function stepAt({ plot, steps }, { clientX }) {
  const { left, width } = plot.getBoundingClientRect()
  return Math.floor(steps * (clientX - left) / width)
}

/**
 * choose opens the page for the time of the current step.
 * @param {Place} place
 */
function choose({ card, sinceMs, stepMs }) {
  if (card.dataset.picks) location.assign(`${card.dataset.picks}&at=${sinceMs + (current + 0.5) * stepMs}`)
}

function hideCursors() {
  for (const cursor of document.querySelectorAll(".cursor:not([display])")) cursor.setAttribute("display", "none")
}

addEventListener("pointermove", event => {
  const place = plotOf(event)
  if (place) moveCursor(place, stepAt(place, event))
  else hideCursors()
})

addEventListener("click", event => {
  const place = plotOf(event)
  if (!place) return
  moveCursor(place, stepAt(place, event))
  choose(place)
})

addEventListener("keydown", event => {
  const place = plotOf(event)
  if (!place) return
  const step = { ArrowLeft: current - 1, ArrowRight: current + 1, Home: 0, End: place.steps }[event.key]
  if (event.key === "Enter") choose(place)
  if (step === undefined) return
  event.preventDefault()
  moveCursor(place, step)
  const news = document.getElementById("news")
  if (news) news.textContent = describe(place)
})

addEventListener("focusout", hideCursors)
