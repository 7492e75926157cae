// The script of the console. It never builds HTML from text: all elements come from the server's templates.
"use strict";

(() => {
  const refreshMillis = 5000;
  const tailMillis = 1000;
  const searchRows = 50; // a search pauses when it has found so many
  const tailRows = 200;
  const maxNotes = 5;
  // Consoles below several paths of one proxy share the local storage.
  const baseKey = `base${document.currentScript?.getAttribute("src")?.replace(/\/static\/console\.js.*/, "") ?? ""}`;

  const root = document.documentElement;
  root.classList.add("has-script");
  const theme = localStorage.getItem("theme");
  if (theme === "light" || theme === "dark") root.classList.add(theme);

  /** @type {(scope: ParentNode, selector: string) => HTMLElement | null} */
  const find = (scope, selector) => scope.querySelector(selector);
  /** @type {(scope: ParentNode, selector: string) => HTMLElement[]} */
  const findAll = (scope, selector) => [...scope.querySelectorAll(selector)].filter((e) => e instanceof HTMLElement);
  /** @type {(millis: number) => Promise<void>} */
  const pause = (millis) => new Promise((resolve) => setTimeout(resolve, millis));

  const localZone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  const showsUTC = () => localStorage.getItem("zone") === "UTC";

  /** Returns the offset of the chosen zone at a time, in minutes east of UTC. @param {Date} at */
  const offsetAt = (at) => (showsUTC() ? 0 : -Math.round(at.getTimezoneOffset()));
  /** @param {number} minutes */
  const formatOffset = (minutes) => (minutes === 0 ? "Z" : `${minutes < 0 ? "-" : "+"}${new Date(Math.abs(minutes) * 60_000).toISOString().slice(11, 16)}`);

  /** Shows the times of records in the zone that the user has chosen. With its offset, a copied time means the same everywhere. */
  function showTimes(page = document) {
    for (const time of findAll(page, "time")) {
      const at = new Date((time.getAttribute("datetime") ?? "").replace(" ", "T"));
      const shifted = new Date(at.getTime() + offsetAt(at) * 60_000);
      if (Number.isNaN(shifted.getTime())) continue; // the record has no time, or one after the year 9999
      const text = shifted.toISOString().replace("T", " ").slice(0, -1) + formatOffset(offsetAt(at));
      if (time.textContent !== text) time.textContent = text; // a change would end the user's selection
    }
    const zone = showsUTC() ? "UTC" : localZone;
    for (const name of findAll(page, "[data-zone-name]")) name.textContent = zone;
    const label = `Time (${zone})`;
    for (const heading of findAll(page, ":is(.records table, table:has(time)) th:first-child, .fact:has(time) .label")) (find(heading, "a") ?? heading).textContent = label;
    const button = find(page, "[data-zone]");
    button?.replaceChildren(showsUTC() ? "Show local time" : "Show UTC");
    button?.toggleAttribute("hidden", localZone === "UTC");
  }

  /**
   * Adds an offset to a time that has none, and returns any other text as it is. It must know all forms that the server does.
   * @param {string} text
   * @param {(at: Date) => number} offsetOf
   */
  function withOffset(text, offsetOf) {
    const [, date, hour = "0", rest = ":00"] = /^(?:timestamp:)?(\d{4}-\d\d-\d\d)(?:(?:T| +)(\d\d?)(:\d\d(?::\d\d(?:[.,]\d+)?)?))?$/.exec(text.trim()) ?? [];
    const time = hour.padStart(2, "0") + rest.replace(",", ".");
    const at = new Date(`${date}T${time}`);
    return date === undefined || Number.isNaN(at.getTime()) ? text : `${date} ${time}${formatOffset(offsetOf(at))}`;
  }

  /** @param {ParentNode} scope */
  const timeInputs = (scope) => findAll(scope, "[data-time]").filter((e) => e instanceof HTMLInputElement);

  /** Adds the chosen zone to the times that the user has typed, since the server would take them for UTC. @param {HTMLFormElement} form */
  function addOffsets(form) {
    for (const input of timeInputs(form)) input.value = withOffset(input.value, offsetAt);
  }

  /** Moves the parts that came late to their places. @param {Document} page */
  function placeLateParts(page) {
    for (const body of findAll(page, "[data-late]:has(+ hr)")) {
      const place = find(page, `#${body.dataset.late} > .body`);
      delete body.dataset.late;
      place?.replaceWith(body);
    }
  }

  /**
   * Requests a page. The result is null if the console does not answer.
   * @param {string} url
   * @param {Record<string, string>} [headers]
   */
  async function load(url, headers) {
    let page = null;
    try {
      const response = await fetch(url, { headers });
      if (response.redirected || response.status === 401) {
        location.reload(); // the session has ended
      } else if (response.ok) {
        page = new DOMParser().parseFromString(await response.text(), "text/html");
        placeLateParts(page);
      }
    } catch {
      // The message below says so.
    }
    showOutage(page === null ? "The console does not answer." : "");
    return page;
  }

  /** @param {string} reason for which the page is not updated; "": it is */
  function showOutage(reason) {
    const message = find(document, "#offline");
    message?.toggleAttribute("hidden", reason === "");
    message?.replaceChildren(`This page shows what it last knew, and tries again. ${reason}`);
  }

  /** Reports whether a new version of an element would take something from the user. @param {HTMLElement} element */
  function isInUse(element) {
    const selection = getSelection();
    return find(element, ":focus-visible, .chart:hover, :active") !== null || (selection?.isCollapsed === false && selection.containsNode(element, true));
  }

  /** @param {boolean} isHeld: an update waits for the user */
  function showHeld(isHeld) {
    find(document, "#held")?.toggleAttribute("hidden", !isHeld);
  }

  let refreshes = 0;

  /** Replaces the parts that change. @param {boolean} isAsked by the user, so that nothing is held back */
  async function refresh(isAsked) {
    const number = ++refreshes;
    const page = await load(location.href, { "Console-Refresh": "1" });
    if (page === null || number !== refreshes) return;
    const hasData = ".facts, .charts, table, .empty:not(.missing)";
    if (find(page, hasData) === null && find(document, hasData) !== null) {
      showOutage(find(page, ".message.critical")?.textContent ?? "");
      return;
    }
    showHeld(false);
    showTimes(page);
    for (const part of findAll(document, "section[data-live]")) {
      const old = find(part, ".body");
      const body = find(page, `#${part.id} > .body`);
      if (old === null || body === null || old.isEqualNode(body)) continue;
      if (!isAsked && isInUse(old)) {
        if (find(old, ".chart:hover, :active") === null) showHeld(true); // these end by themselves
        continue;
      }
      const left = find(old, ".scroll")?.scrollLeft ?? 0;
      old.replaceWith(body);
      find(body, ".scroll")?.scrollTo({ left });
    }
  }

  async function refreshForever() {
    // Rates need a second look, so the first one comes early.
    for (await pause(1500); ; ) {
      const begin = performance.now();
      if (!document.hidden) await refresh(false);
      // A page that is costly, as in a large cluster, is updated less often.
      await pause(Math.min(Math.max(refreshMillis, 15 * (performance.now() - begin)), 4 * refreshMillis));
    }
  }

  /**
   * Requests the next step of a search or tail, and shows its status and messages. It returns the step's rows,
   * or null after a failure.
   * @param {HTMLElement} list
   * @param {"search" | "tail"} kind
   */
  async function step(list, kind) {
    const page = await load(list.dataset[kind] ?? "");
    const body = page && find(page, "#records > .body");
    if (!body) return null;
    // Notes about records that were left out stay, since later steps do not repeat them.
    for (const message of findAll(document, "#records .message.critical")) message.remove();
    const shown = findAll(document, "#records .message").map((m) => m.textContent);
    list.before(...findAll(body, ".message").filter((m) => m.matches(".critical") || (shown.length < maxNotes && !shown.includes(m.textContent))));
    const next = find(body, ".records");
    if (next === null) return null;
    list.dataset[kind] = next.dataset[kind];
    const rows = findAll(next, "tbody tr");
    // The first step with rows chooses the columns.
    const replaced = [".status", ".pages", ".more", ".empty", ...(find(list, "tbody tr") ? [] : ["thead", ".views"])];
    for (const selector of replaced) find(list, selector)?.replaceWith(find(next, selector) ?? "");
    find(list, ".empty")?.toggleAttribute("hidden", rows.length + findAll(list, "tbody tr").length > 0);
    return rows;
  }

  /** @param {HTMLElement} list */
  async function search(list) {
    const stop = find(list, "[data-stop]");
    const rows = find(list, "tbody");
    if (stop === null || rows === null) return;
    stop.addEventListener("click", () => (stop.hidden = true));
    for (stop.hidden = false; !stop.hidden && list.dataset.search && findAll(rows, "tr:not(.opened)").length < searchRows; ) {
      const found = await step(list, "search");
      if (found === null) break;
      rows.append(...found);
      showTimes();
    }
    stop.hidden = true;
    if (list.dataset.search) find(list, ".status")?.append("; stopped");
  }

  /** @param {HTMLElement} list */
  async function tail(list) {
    for (;;) {
      await pause(tailMillis);
      const isHeld = isInUse(list) || find(list, ".opened") !== null;
      showHeld(isHeld);
      if (document.hidden || isHeld) continue;
      const found = await step(list, "tail");
      if (found === null) {
        find(list, ".status")?.replaceChildren("Interrupted; trying again");
        continue;
      }
      for (const row of found) row.classList.add("new");
      find(list, "tbody")?.prepend(...found);
      for (const row of findAll(list, "tbody tr").slice(tailRows)) row.remove();
      showTimes();
    }
  }

  const rowLinks = ".records tr:not(.opened) > td:first-child > a";

  /** Shows the record of a row below it, or hides it again. @param {HTMLAnchorElement} link */
  async function toggleRow(link) {
    const row = link.closest("tr");
    if (row === null) return;
    const isOpen = link.ariaExpanded === "true";
    link.ariaExpanded = String(!isOpen);
    if (isOpen) {
      row.nextElementSibling?.remove();
      return;
    }
    const opened = document.createElement("tr");
    const cell = opened.insertCell();
    opened.className = "opened";
    cell.colSpan = findAll(document, ".records th").length;
    cell.append("Loading");
    row.after(opened);
    const url = new URL(link.href);
    url.searchParams.set("list", find(document, ".records")?.dataset.query ?? "");
    const page = await load(url.href);
    cell.replaceChildren((page && find(page, "#opened > .body")) ?? "The record could not be loaded. Close the row, and open it again.");
  }

  /** Returns the link of the row that has an element, or whose open record has it. @param {Element} element */
  function linkOfRow(element) {
    const row = element.closest(".opened")?.previousElementSibling ?? element.closest(".records tbody tr");
    return row?.querySelector("a") ?? null;
  }

  /** @type {HTMLElement | null} the value in a tree that has the buttons */
  let activeField = null;

  /** Moves the buttons of a tree to the value under the pointer or with the focus. @param {Event} event */
  function offerTools(event) {
    const field = event.target instanceof Element ? event.target.closest("[data-path]") : null;
    const viewer = field?.closest(".viewer");
    const tools = viewer && find(viewer, ".tools");
    if (!(field instanceof HTMLElement) || !tools || field === activeField) return;
    for (const other of findAll(document, ".tools")) other.hidden = other !== tools;
    activeField = field;
    // A summary is a button itself, and cannot contain others.
    if (field.localName === "summary") field.parentElement?.before(tools);
    else field.append(tools);
    find(tools, "[data-take=field]")?.toggleAttribute("hidden", "range" in field.dataset && !viewer.matches("[data-source]"));
    find(tools, "[data-column]")?.toggleAttribute("hidden", !field.matches(".halves > :first-child *") || field.dataset.path === ".");
  }

  /** Returns the text that a button of a key or value copies. @param {HTMLElement} button */
  function textToCopy(button) {
    const { take, link = "" } = button.dataset;
    if (take === "link") return location.origin + link.replace(/\/s\/[A-Z2-7]{26,}\//, "/"); // the session's path stays private
    if (take === "path") return activeField?.dataset.path ?? "";
    const source = Uint8Array.from(atob(button.closest(".viewer")?.getAttribute("data-source") ?? ""), (c) => c.charCodeAt(0));
    const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
    if (take === "all" || activeField === null) return decoder.decode(source);
    const range = activeField.dataset.range?.split(",").map(Number);
    const text = range ? decoder.decode(source.subarray(range[0], range[1])) : (find(activeField, "[class^=json-]")?.textContent ?? "");
    return text.startsWith('"') ? String(JSON.parse(text)) : text; // a number keeps all its digits
  }

  /** @param {HTMLElement} button */
  async function copy(button) {
    const text = textToCopy(button);
    let isCopied = true;
    try {
      await navigator.clipboard.writeText(text);
    } catch {
      // Without TLS, pages from other machines have only this older way.
      const fill = (/** @type {ClipboardEvent} */ event) => {
        event.clipboardData?.setData("text/plain", text);
        event.preventDefault();
      };
      document.addEventListener("copy", fill);
      isCopied = document.execCommand("copy");
      document.removeEventListener("copy", fill);
    }
    const label = (button.dataset.label ??= button.textContent ?? "");
    button.textContent = isCopied ? "Copied" : "The browser refuses";
    await pause(1200);
    button.textContent = label;
  }

  function addColumn() {
    const url = new URL(location.href);
    url.searchParams.set("columns", [find(document, ".records thead")?.dataset.paths, activeField?.dataset.path].filter(Boolean).join(", "));
    url.searchParams.delete("shown");
    location.assign(url);
  }

  /** Moves the focus to the next row or field that is visible. @param {Element} from @param {1 | -1} direction */
  function moveFocus(from, direction) {
    const stops = findAll(document, `${rowLinks}, .tree summary, .tree div[data-path] > :first-child`).filter((e) => e.checkVisibility());
    const side = direction > 0 ? Node.DOCUMENT_POSITION_FOLLOWING : Node.DOCUMENT_POSITION_PRECEDING;
    stops.filter((e) => from.compareDocumentPosition(e) & side).at(direction > 0 ? 0 : -1)?.focus();
  }

  /** Handles a key on a page of records, and reports whether it has a meaning there. @param {string} key @param {Element} target */
  function onRecordKey(key, target) {
    const isAtStop = target.matches(`${rowLinks}, .tree *`);
    const row = linkOfRow(target);
    if (find(document, ".records, .tree") === null) return false;
    if (key === "j" || (key === "ArrowDown" && isAtStop)) moveFocus(target, 1);
    else if (key === "k" || (key === "ArrowUp" && isAtStop)) moveFocus(target, -1);
    else if (key === "w") find(document, ".query input[name=where]")?.focus();
    else if (key === "e") find(row === null ? document : (row.closest("tr")?.nextElementSibling ?? row), `:is(.opened, .top) a[href*="/change/produce?"][href*="offset="]`)?.click();
    else if ((key === "c" || key === "p") && target.closest("[data-path]")) {
      activeField = null; // the pointer may have taken the buttons elsewhere
      target.dispatchEvent(new Event("focusin", { bubbles: true }));
      find(document, `.tools:not([hidden]) [data-take=${key === "c" ? "field" : "path"}]:not([hidden])`)?.click();
    } else if (key === "Escape" && row?.ariaExpanded === "true") {
      row.focus();
      void toggleRow(row);
    } else return false;
    return true;
  }

  /** Shows the value of a chart under the pointer. @param {PointerEvent} event */
  function showReading(event) {
    const chart = event.target instanceof Element ? event.target.closest(".chart") : null;
    const plot = chart?.querySelector("svg")?.getBoundingClientRect();
    if (!(chart instanceof HTMLElement) || !plot) return;
    const x = (600 * (event.clientX - plot.left)) / plot.width;
    const points = (chart.dataset.points ?? "").split(";").filter(Boolean).map((p) => p.split("|"));
    const nearest = points.reduce((a, b) => (Math.abs(Number(b[0]) - x) < Math.abs(Number(a[0]) - x) ? b : a));
    const isLeaving = event.type === "pointerout";
    chart.querySelector(".pointer")?.setAttribute("d", isLeaving ? "" : `M${nearest[0]} 0v100`);
    find(chart, ".reading")?.replaceChildren(isLeaving ? "" : `${nearest[1]} UTC`);
  }

  /** @param {MouseEvent} event */
  async function onClick(event) {
    const target = event.target;
    if (!(target instanceof HTMLElement)) return;
    if (target.matches("[data-theme]")) {
      const isDark = root.classList.contains("dark") || (!root.classList.contains("light") && matchMedia("(prefers-color-scheme: dark)").matches);
      root.classList.toggle("dark", !isDark);
      root.classList.toggle("light", isDark);
      localStorage.setItem("theme", isDark ? "light" : "dark");
    } else if (target.matches("[data-copy]") && target.previousElementSibling) {
      // Without TLS, browsers offer no clipboard to pages from other machines. The selection is left for the keys.
      getSelection()?.selectAllChildren(target.previousElementSibling);
      await navigator.clipboard?.writeText(target.previousElementSibling.textContent ?? "");
      target.textContent = navigator.clipboard ? "Copied" : "Selected";
    } else if (target.matches("[data-take]")) {
      await copy(target);
    } else if (target.matches("[data-zone]")) {
      localStorage.setItem("zone", showsUTC() ? "local" : "UTC");
      showTimes();
    } else if (target.matches("[data-column]")) {
      addColumn();
    } else if (target.closest(rowLinks) || (getSelection()?.isCollapsed && !target.closest("a, .opened"))) {
      const link = linkOfRow(target);
      if (link === null || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return; // the browser opens the record's page
      event.preventDefault();
      await toggleRow(link);
    }
  }

  /**
   * Keeps the path below which the browser sends its session's cookie. From a page without a session, it goes
   * on to that path, and returns true.
   */
  function resumeSession() {
    const { base = "", resume } = document.body.dataset;
    const kept = localStorage.getItem(baseKey);
    if (resume === undefined && base !== "") localStorage.setItem(baseKey, base);
    if (!resume || kept === null) return false;
    if (kept === base) localStorage.removeItem(baseKey); // the session has ended
    else location.replace(kept + resume);
    return kept !== base;
  }

  let filterTimer = 0;

  /** Filters a list while the user types. @param {Event} event */
  function onInput(event) {
    const input = event.target;
    if (!(input instanceof HTMLInputElement) || !input.closest("[data-live] .filter")) return;
    clearTimeout(filterTimer);
    filterTimer = window.setTimeout(() => {
      const url = new URL(location.href);
      url.searchParams.set(input.name, input.value);
      url.searchParams.delete(input.name.replace(/filter$/, "page"));
      history.replaceState(null, "", url);
      void refresh(true);
    }, 200);
  }

  /** @param {KeyboardEvent} event */
  function onKey(event) {
    const filter = find(document, ".filter input[type=search], .query input[name=value]");
    const target = event.target instanceof Element ? event.target : document.body;
    const isTyping = target.matches("input:not([type=radio]), textarea, select");
    if (event.key === "/" && filter && !isTyping) {
      event.preventDefault();
      filter.focus();
    } else if (event.key === "Enter" && (event.ctrlKey || event.metaKey) && !event.repeat && !target.matches("a")) {
      find(document, "#change .fields button")?.click();
    } else if (!isTyping && !event.ctrlKey && !event.metaKey && !event.altKey && onRecordKey(event.key, target)) {
      event.preventDefault();
    } else if (event.key === "Escape" && find(document, "#held:not([hidden])")) {
      for (const link of findAll(document, ".records [aria-expanded=true]")) if (link instanceof HTMLAnchorElement) void toggleRow(link);
      find(document, ":focus")?.blur();
      getSelection()?.removeAllRanges();
      showHeld(false);
      if (find(document, "section[data-live]")) void refresh(true);
    }
  }

  document.addEventListener("click", onClick);
  document.addEventListener("input", onInput);
  document.addEventListener("keydown", onKey);
  document.addEventListener("focusin", offerTools);
  document.addEventListener("pointerover", offerTools);
  document.addEventListener("pointermove", showReading);
  document.addEventListener("pointerout", showReading);
  // A second click on a change's button would report that its plan is used.
  document.addEventListener("submit", (event) => {
    if (event.target instanceof HTMLElement && event.target.matches("[data-live] .filter, .switch")) event.preventDefault(); // onInput has done it
    const action = event.target instanceof HTMLFormElement ? event.target.getAttribute("action") : null;
    if (event.target instanceof HTMLFormElement) addOffsets(event.target);
    if (action?.endsWith("/apply")) event.submitter?.setAttribute("disabled", "");
    if (action?.endsWith("/logout")) localStorage.removeItem(baseKey);
  });

  const arrivals = new MutationObserver(() => placeLateParts(document));
  arrivals.observe(root, { childList: true, subtree: true });
  document.addEventListener("DOMContentLoaded", () => {
    arrivals.disconnect();
    if (resumeSession()) return;
    placeLateParts(document);
    showTimes();
    // A time that came in the URL was read as UTC, and must keep that meaning when the form is sent.
    for (const input of timeInputs(document)) input.defaultValue = withOffset(input.defaultValue, () => 0);
    if (/[?&]done=/.test(location.search)) history.replaceState(null, "", location.href.replace(/done=\w+&?/, "").replace(/[?&]$/, ""));
    // A button gets no focus: a link of another site may have led here, and the next key would press it.
    const first = find(document, "#change .document") ?? find(document, "#change .fields :is(input:not([type=hidden]), textarea), .alone input");
    first?.focus({ preventScroll: true });
    const list = find(document, ".records");
    if (list?.dataset.search) void search(list);
    if (list?.dataset.tail) void tail(list);
    if (find(document, "section[data-live]")) void refreshForever();
  });
})();
