// Refreshes the thumbnail of a VM's screen.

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
