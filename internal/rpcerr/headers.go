package rpcerr

// ConfirmationHeader is the HTTP header with the token of OwnerService.OwnerConfirm.
const ConfirmationHeader = "Quorate-Confirmation"
