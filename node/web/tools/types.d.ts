// The browser's addresses of the libraries, with the types of their packages.
declare module "*/novnc/core/rfb.js" {
  import RFB from "@novnc/novnc/lib/rfb"
  export default RFB
}
declare module "*/xterm.mjs" {
  export * from "@xterm/xterm"
}
declare module "*/addon-fit.mjs" {
  export * from "@xterm/addon-fit"
}
