// Package kit is the toolkit of the web console. The packages below pages describe their parts with it, each in a Section, and a
// Server serves those.
//
// There is one way to do each thing:
//
//   - A page is a View, whose function fills in a Request. It shows Panels, unless it needs a layout of its own.
//   - A form is a Wizard: Fields, and a function that prepares a Plan. The plan's Work runs as a Job. An Opener links to a form.
//   - A plan that needs root says so with AsRoot. An owner confirms it with the credentials.
//   - A change that needs no questions is a Button with its Action.
//   - Every plan and button shows the Command that does the same, which begins with Clusterctl.
//   - A page reads the API with ReadNow or ReadPart. What may be slow it reads with Cached or CachedForAll.
//   - Page.SpanText writes a duration for reading, and DurationValue for a field or a command.
package kit
