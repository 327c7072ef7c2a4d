import worker from "@kvorum/kvorum/browser/worker?worker&url";
import { useBrowserReplica } from "@kvorum/kvorum/react";
import { StrictMode, useState } from "react";
import { createRoot } from "react-dom/client";
import { Board } from "./board.jsx";
import { keepFocus } from "./focus.js";
import { Form } from "./form.jsx";
import { signIn, signOut, token } from "./session.js";

function SignIn() {
  const [name, setName] = useState("");
  return <Form label="Name" button="Sign in" text={name} onType={setName} onSubmit={signIn} />;
}

function App({ user }) {
  const replica = useBrowserReplica({ worker, endpoints: ["/kv"], token });
  return (
    <>
      {replica.error && <p role="alert">Cannot open the board: {replica.error.message}</p>}
      {replica.value && <Board client={replica.value.client} user={user} />}
      <p>Signed in as {user}</p>
      <button type="button" onClick={() => signOut(user)}>Sign out</button>
    </>
  );
}

const user = localStorage.getItem("user");
const root = document.getElementById("app");
keepFocus(root);
createRoot(root).render(
  <StrictMode>
    {user === null ? <SignIn /> : <App user={user} />}
  </StrictMode>,
);
