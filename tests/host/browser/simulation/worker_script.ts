import "@kvorum/kvorum/browser/worker";
