// Shows beside a form what it will do, while the user fills it in. Secrets are not sent.

import { publicValues } from "./draft.js"

const form = document.querySelector(".editor > form"), panel = document.getElementById("preview")

/** The pause in typing after which the preview is requested. */
const pauseMs = 350
let timer = 0, latest = new AbortController()

/** refresh replaces the preview by that of the current values. */
async function refresh() {
  if (!(form instanceof HTMLFormElement) || !panel) return
  const { signal } = latest
  try {
    const response = await fetch("/wizard/preview", { method: "POST", body: publicValues(form), redirect: "error", signal })
    if (!response.ok) throw new Error(response.statusText)
    panel.innerHTML = await response.text()
  } catch {
    if (signal.aborted) return
    panel.textContent = panel.getAttribute("data-failed") // the previous plan would be wrong
  }
  panel.removeAttribute("aria-busy")
}

form?.addEventListener("input", () => {
  latest.abort()
  latest = new AbortController()
  panel?.setAttribute("aria-busy", "true")
  clearTimeout(timer)
  timer = setTimeout(refresh, pauseMs)
})
addEventListener("pageshow", refresh)

panel?.addEventListener("click", async ({ target }) => {
  const button = target instanceof Element && target.closest("[data-copied]"), command = panel.querySelector("pre")
  if (!button || !command) return
  try {
    await navigator.clipboard.writeText(command.textContent ?? "")
    button.textContent = button.getAttribute("data-copied")
  } catch { // the browser denies access to the clipboard
    getSelection()?.selectAllChildren(command)
  }
})
