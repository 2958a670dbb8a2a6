/** A subscription token, or a function that fetches one for a channel. */
export type SubscriptionToken = string | ((channel: string) => string | Promise<string>);
