// Package sitepb has the messages between two clusters that replicate machines. Package sitelink sends them.
package sitepb
