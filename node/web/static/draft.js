// Keeps what the user has typed into a form, except secrets, in the address of the page. So Back and Reload show it again, and so does
// the sign-in after a session has ended.

const form = document.querySelector("form[action='/wizard'][method=post]")
const user = document.querySelector(".who bdi")?.textContent

/**
 * publicValues returns the values of a form without its secrets, and without the ID of its submission.
 * @param {HTMLFormElement} of
 */
export function publicValues(of) {
  const secrets = [...of.querySelectorAll("[type=password], [data-secret]")].map(e => e.getAttribute("name"))
  const values = new URLSearchParams()
  for (const [name, value] of new FormData(of)) {
    if (name !== "form" && !secrets.includes(name)) values.append(name, String(value))
  }
  return values
}

/** keepDraft replaces the address by one that opens the form with its current values. */
function keepDraft() {
  if (!(form instanceof HTMLFormElement)) return
  const draft = publicValues(form)
  draft.set("step", "change")
  history.replaceState(null, "", "/wizard?" + draft)
}

/** Browsers limit how often the address may change. */
const draftPauseMs = 300
let draftTimer = 0

form?.addEventListener("input", () => {
  clearTimeout(draftTimer)
  draftTimer = setTimeout(keepDraft, draftPauseMs)
})
form?.addEventListener("submit", () => {
  clearTimeout(draftTimer)
  keepDraft()
  sessionStorage.setItem("submitted", JSON.stringify({ user, address: location.href }))
})
if (form && location.search === "") keepDraft() // the page is the response to a submission, which Back would repeat

// In the first run, Next is a link. After a change of the step's fields, it applies them first. It never changes the networks.
const nextStep = document.querySelector("#next-step"), step = nextStep?.closest("form")
const untouched = step && String(publicValues(step))
nextStep?.addEventListener("click", click => {
  if (!step || String(publicValues(step)) === untouched) return
  click.preventDefault()
  step.requestSubmit()
})

// A form that was submitted after its session had ended leads to the sign-in. If the same user signs in, it opens again.
const submitted = sessionStorage.getItem("submitted"), interrupted = sessionStorage.getItem("interrupted")
sessionStorage.removeItem("submitted")
if (submitted && document.querySelector("form.signin")) sessionStorage.setItem("interrupted", submitted)
if (interrupted && user) {
  sessionStorage.removeItem("interrupted")
  /** @type {{user: string, address: string}} */
  const draft = JSON.parse(interrupted)
  if (draft.user === user) location.replace(draft.address)
}
