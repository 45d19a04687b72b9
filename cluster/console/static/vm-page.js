// Refreshes the thumbnail of a VM's screen, and closes the menu of actions.

const refreshMs = 4000

/** refresh reloads the thumbnail. The browser shows the previous picture until the next one has arrived. */
function refresh() {
  const picture = document.querySelector(".vm-screen img")
  if (document.hidden || !(picture instanceof HTMLImageElement) || !picture.complete) return
  const address = new URL(picture.src)
  address.searchParams.set("at", String(Date.now()))
  picture.src = address.href
}
setInterval(refresh, refreshMs)

addEventListener("click", ({ target }) => {
  if (target instanceof Element && !target.closest(".vm-menu")) document.querySelector(".vm-menu")?.removeAttribute("open")
})
addEventListener("keydown", ({ key }) => {
  const summary = document.querySelector(".vm-menu[open] > summary")
  if (key !== "Escape" || !(summary instanceof HTMLElement) || document.querySelector(":popover-open")) return
  summary.click()
  summary.focus()
})
