// A Lexical editor that uses hawser/yjs as the SDK's README describes. Its button pauses and resumes the provider.
import { LexicalCollaboration } from "@lexical/react/LexicalCollaborationContext";
import { CollaborationPlugin } from "@lexical/react/LexicalCollaborationPlugin";
import { LexicalComposer } from "@lexical/react/LexicalComposer";
import { useLexicalComposerContext } from "@lexical/react/LexicalComposerContext";
import { ContentEditable } from "@lexical/react/LexicalContentEditable";
import { LexicalErrorBoundary } from "@lexical/react/LexicalErrorBoundary";
import { RichTextPlugin } from "@lexical/react/LexicalRichTextPlugin";
import { CONNECTED_COMMAND, TOGGLE_CONNECT_COMMAND } from "@lexical/yjs";
import { Hawser } from "hawser";
import { YjsProvider } from "hawser/yjs";
import { StrictMode, useEffect, useState } from "react";
import { createRoot } from "react-dom/client";
import * as Y from "yjs";

const hw = new Hawser({ url: "ws://127.0.0.1:8080/ws/demo", token: () => fetch("/token").then((response) => response.text()) });
hw.connect();

function createProvider(id, docs) {
  if (!docs.has(id)) docs.set(id, new Y.Doc());
  return new YjsProvider(hw, id, docs.get(id), { connect: false });
}

function Switch() {
  const [editor] = useLexicalComposerContext();
  const [connected, setConnected] = useState(false);
  useEffect(() => editor.registerCommand(CONNECTED_COMMAND, (value) => (setConnected(value), false), 0), [editor]);
  return (
    <button onClick={() => editor.dispatchCommand(TOGGLE_CONNECT_COMMAND, !connected)}>
      <output>{connected ? "connected" : "paused"}</output>
    </button>
  );
}

createRoot(document.querySelector("div")).render(
  <StrictMode>
    <LexicalCollaboration>
      <LexicalComposer initialConfig={{ namespace: "test", editorState: null, onError: console.error }}>
        <RichTextPlugin contentEditable={<ContentEditable style={{ minHeight: 100 }} />} ErrorBoundary={LexicalErrorBoundary} />
        <Switch />
        <CollaborationPlugin id="doc:1" providerFactory={createProvider} shouldBootstrap={false} />
      </LexicalComposer>
    </LexicalCollaboration>
  </StrictMode>,
);
