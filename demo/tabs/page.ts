/** Starts and shows this tab's member. The page's address names it, as in `/?member=b`. */
const name = new URLSearchParams(location.search).get("member") ?? "a";
const worker = new Worker("/worker.js", { type: "module", name });

worker.onmessage = ({ data: { id, text } }) => document.getElementById(id)!.textContent = text;
document.getElementById("name")!.textContent = name;
document.getElementById("add")!.onclick = () => worker.postMessage("add");
