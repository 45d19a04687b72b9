// Package media has the pages and forms of the web console for the media library, and the uploads to it.
package media

import (
	"embed"
	"net/http"

	"quorate/resources/media"
	"quorate/ui/console/kit"
)

//go:embed *.html
var templates embed.FS

// Section lists what the package adds to the console.
var Section = kit.Section{
	Views: map[string]kit.View{
		"/media": {File: "media.html", Build: mediaPage},
	},
	Wizards: map[string]kit.Wizard{
		"media-remove":   removeMedium,
		"upload-discard": discardUpload,
	},
	Templates: templates,
	Routes:    uploadRoutes, LargeBodies: map[string]int64{uploadChunkPath: media.ChunkSize},
}

func uploadRoutes(server *kit.Server, m *http.ServeMux) {
	m.HandleFunc("POST "+uploadBeginPath, UploadRoute(server, beginUpload))
	m.HandleFunc("POST "+uploadChunkPath, UploadRoute(server, writeUpload))
	m.HandleFunc("POST "+uploadFinishPath, UploadRoute(server, finishUpload))
}
