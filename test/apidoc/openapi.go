package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"

	"google.golang.org/protobuf/compiler/protogen"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/pluginpb"

	"quorate/cluster/access/accesspb"
	"quorate/cluster/api/apipb"
)

type object = map[string]any

// openAPI writes the description of the calls that a script can make in plain JSON. protoc-gen-connect-openapi does the work. It is told
// that no call has a stream, since plain JSON gets one response from each.
func openAPI(p *protogen.Plugin, f *protogen.File) error {
	request := proto.CloneOf(p.Request)
	request.Parameter = new("format=json,trim-unused-types,short-operation-ids,short-service-tags,features=connectrpc")
	for _, file := range request.ProtoFile {
		for _, service := range file.Service {
			for _, call := range service.Method {
				call.ServerStreaming = nil
			}
		}
	}
	doc, err := runGenerator(request)
	if err != nil {
		return err
	}
	paths := doc["paths"].(object)
	for _, service := range f.Services {
		for _, call := range service.Methods {
			path := fmt.Sprintf("/%s/%s", service.Desc.FullName(), call.Desc.Name())
			who := proto.GetExtension(call.Desc.Options(), accesspb.E_Allow).(*accesspb.Callers)
			isPlain := !call.Desc.IsStreamingClient() && call.Desc.Output().Name() != "FilePiece"
			if !isPlain || !who.Reader && !who.Operator && !who.Administrator && call.Desc.Name() != "UpdateRun" {
				delete(paths, path)
			} else {
				adapt(paths[path].(object)["post"].(object), call)
			}
		}
	}
	doc["info"] = object{"title": "Quorate", "version": "1", "description": "The console's help has examples, under Scripts."}
	doc["security"] = []object{{"token": []string{}}}
	doc["components"].(object)["securitySchemes"] = object{"token": object{"type": "http", "scheme": "bearer"}}
	text, err := json.MarshalIndent(doc, "", " ")
	if err == nil {
		_, err = p.NewGeneratedFile("openapi.json", "").Write(append(text, '\n'))
	}
	return err
}

func runGenerator(request *pluginpb.CodeGeneratorRequest) (doc object, err error) {
	input, err := proto.Marshal(request)
	if err != nil {
		return nil, err
	}
	generator := exec.Command("protoc-gen-connect-openapi")
	generator.Stdin = bytes.NewReader(input)
	output, err := generator.Output()
	var response pluginpb.CodeGeneratorResponse
	if err := errors.Join(err, proto.Unmarshal(output, &response)); err != nil || len(response.File) != 1 {
		return nil, fmt.Errorf("protoc-gen-connect-openapi: %s: %w", response.GetError(), err)
	}
	err = json.Unmarshal([]byte(response.File[0].GetContent()), &doc)
	return doc, err
}

// adapt drops Connect's headers, which no call needs, and describes the response of a stream that only reads.
func adapt(operation object, call *protogen.Method) {
	delete(operation, "parameters")
	if call.Desc.IsStreamingServer() && proto.GetExtension(call.Desc.Options(), apipb.E_Effect) == apipb.Effect_READS {
		body := operation["responses"].(object)["200"].(object)["content"].(object)["application/json"].(object)
		body["schema"] = object{"type": "object", "properties": object{"messages": object{"type": "array", "items": body["schema"]}}}
	}
}
