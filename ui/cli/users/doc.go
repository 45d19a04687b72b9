// Package users has the commands for users and their access: roles, sign-in, directories, access files and certificates.
package users
