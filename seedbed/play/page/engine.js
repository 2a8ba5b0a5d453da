// Sends the page's requests to `seedbed play`. The static site replaces this file with the one in
// `wasm/site`.

/** Returns the answer to a request, or `{ error }`. */
export async function ask(request) {
  try {
    const response = await fetch("answer", {
      method: "POST",
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify(request),
    });
    return await response.json();
  } catch {
    return { error: "the server does not answer: start `seedbed play` again" };
  }
}
