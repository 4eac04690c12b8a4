// @ts-check
// The page of front_end.mjs loads this module, which docs/build/embedding.md shows.

/**
 * Passes each page of a feed to onChanges, also through an outage behind a proxy.
 * @param {URL} url
 * @param {(changes: {revision: number, reset?: boolean, rows: {key: unknown, row: unknown}[]}) => void} onChanges
 */
export function follow(url, onChanges) {
  const source = new EventSource(url);
  source.onmessage = (event) => {
    url.searchParams.set('after', event.lastEventId);
    onChanges(JSON.parse(event.data));
  };
  source.onerror = () => {
    if (source.readyState === EventSource.CLOSED) setTimeout(follow, 1000, url, onChanges);
  };
}
