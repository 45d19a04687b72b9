package rehearsal

import (
	"bytes"
	"fmt"
	"image"
	"image/color"
	"image/png"
)

// maxPixels is more than the 16 MiB of a VM's graphics memory can show in colour.
const maxPixels = 16 << 20

// shrinkPNG halves the sides of a picture until it has at most limit bytes.
func shrinkPNG(data []byte, limit int) ([]byte, error) {
	if len(data) <= limit {
		return data, nil
	}
	if size, err := png.DecodeConfig(bytes.NewReader(data)); err == nil && size.Width*size.Height > maxPixels {
		return nil, fmt.Errorf("the screen has %d by %d pixels", size.Width, size.Height)
	}
	picture, err := png.Decode(bytes.NewReader(data))
	for err == nil && len(data) > limit { // the encoder refuses a picture without pixels
		var out bytes.Buffer
		picture = halve(picture)
		err = png.Encode(&out, picture)
		data = out.Bytes()
	}
	return data, err
}

// halve replaces each square of four pixels by their mean.
func halve(from image.Image) image.Image {
	to := image.NewRGBA(image.Rectangle{Max: from.Bounds().Size().Div(2)})
	for y := range to.Rect.Dy() {
		for x := range to.Rect.Dx() {
			var red, green, blue uint32
			for i := range 4 {
				r, g, b, _ := from.At(2*x+i%2, 2*y+i/2).RGBA()
				red += r
				green += g
				blue += b
			}
			to.SetRGBA64(x, y, color.RGBA64{R: uint16(red / 4), G: uint16(green / 4), B: uint16(blue / 4), A: 0xffff})
		}
	}
	return to
}
