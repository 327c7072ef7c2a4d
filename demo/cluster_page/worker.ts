/** The replica's worker. It is bundled separately from the page. */
import "@kvorum/kvorum/browser/worker";
