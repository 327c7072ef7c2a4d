/**
 * The dashboard's only inline script. At `/store`, the page's relative URLs would leave the store's
 * path, so it moves to `/store/`. The server cannot redirect, because it sees the path `/` for
 * both.
 */
export const FOLDER_REDIRECT =
  '/(\\/|\\.html)$/.test(location.pathname) || (location.pathname += "/")';

/** The hash by which the content security policy allows {@linkcode FOLDER_REDIRECT}. */
export const FOLDER_REDIRECT_HASH = "sha256-s8IYusA42JfpbZ3H4Jo42+6BbQcWDG4i0aH+cQYwimM=";
